namespace RaftCluster.StateMachine;

/// <summary>
/// A consistent view of all rows, fixed when it was taken; later writes do not show. Dispose it soon: it holds
/// back the storage's clean-up. Not for use by two threads at once.
/// </summary>
public interface IRowReader : IDisposable
{
    /// <summary>The position of the view.</summary>
    AppliedPosition Position { get; }

    /// <summary>Revisions below this one can no longer be read (their history was compacted); at least 0.</summary>
    long OldestRevision { get; }

    /// <summary>
    /// How many marks of deleted keys this thread's reads have passed so far. The difference of two looks is a cost,
    /// which differs between nodes: applying must never depend on it.
    /// </summary>
    long PassedTombstones => 0;

    /// <summary>Reads one row as it stood at a revision.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="key">The key.</param>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision.</param>
    /// <returns>The row, or null when there was none.</returns>
    Row? Get(string table, ReadOnlySpan<byte> key, long revision);

    /// <summary>Reads the rows of a range as they stood at a revision, in the order of their keys' bytes.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="range">The keys.</param>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision.</param>
    /// <param name="descending">From the last key to the first.</param>
    /// <returns>The rows, read as they are taken; valid until the reader is disposed.</returns>
    IEnumerable<Row> Range(string table, KeyRange range, long revision, bool descending = false);

    /// <summary>Counts the rows of a range as they stood at a revision, one by one.</summary>
    long Count(string table, KeyRange range, long revision);

    /// <summary>Counts the rows of a range at a revision from an index, whatever their number and length.</summary>
    /// <returns>Null when the index can't say, as for a system table or while it is being made.</returns>
    long? CountAtOnce(string table, KeyRange range, long revision) => null;

    /// <summary>Counts some rows of a range, for who does not want to count all of them at a stretch.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="rest">The keys; afterwards those that were not looked at.</param>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision.</param>
    /// <param name="most">How many at most.</param>
    /// <returns>How many; less than <paramref name="most"/>: there are no more.</returns>
    long Count(string table, ref KeyRange rest, long revision, int most);

    /// <summary>Reads one of the <see cref="Notes"/>; empty when there is none.</summary>
    byte[] Note(ReadOnlySpan<byte> name) => [];

    /// <summary>Reads a record of a subscription; null when there is none.</summary>
    ProgressRecord? ProgressOf(string name, ProgressPart part) => null;

    /// <summary>How much a table holds now. Costs one lookup: it is counted with every change.</summary>
    TableSize SizeOf(string table);

    /// <summary>How much a range holds now.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="range">The keys.</param>
    /// <param name="mostRows">Where to stop counting.</param>
    /// <param name="known">How much it held, which saves counting it anew; nothing when that is not known.</param>
    TableSize SizeOf(string table, KeyRange range, long mostRows = long.MaxValue, KnownSize known = default)
    {
        var size = default(TableSize);
        foreach (var row in Range(table, range, Position.Revision))
        {
            size += new TableSize(1, row.Key.Length + row.Value.Length);
            if (size.Rows >= mostRows)
            {
                break;
            }
        }

        return size;
    }

    /// <summary>The rows that are on a lease now, in the order of their tables' names' length, names and keys.</summary>
    /// <param name="lease">The lease's id.</param>
    /// <returns>The rows, read as they are taken; valid until the reader is disposed.</returns>
    IEnumerable<RowName> RowsOfLease(long lease);

    /// <summary>
    /// About how much memory a transaction takes that removes a range. It holds the keys, and none of the values.
    /// </summary>
    /// <param name="table">The table's name.</param>
    /// <param name="range">The keys.</param>
    /// <param name="together">Whether it is a <see cref="Clearing"/>, which holds only the keys of rows on
    /// leases.</param>
    /// <param name="most">Where to stop counting.</param>
    long MemoryToRemove(string table, KeyRange range, bool together, long most) => 0;

    /// <summary>The names of all tables that have a row or ever had one, in the order of their lengths and then their bytes.</summary>
    IReadOnlyList<string> Tables();

    /// <summary>
    /// Walks the change log, from the first transaction at or behind a place to the view's revision. Every revision
    /// from <see cref="OldestRevision"/> on is in it.
    /// </summary>
    /// <param name="from">Where: its revision at least <see cref="OldestRevision"/>.</param>
    /// <returns>The walk, standing before its first transaction; valid until it or the reader is disposed.</returns>
    IChangeWalk Changes(ChangePlace from);

    /// <summary>The outcomes kept under idempotency keys, in the order in which they will be forgotten: by time, then by key.</summary>
    /// <param name="time">Since when, in microseconds since 1970 (UTC); 0 for all.</param>
    /// <returns>The outcomes, read as they are taken; valid until the reader is disposed.</returns>
    IEnumerable<KeptOutcomeRecord> KeptSince(long time);

    /// <summary>The record that is kept under an idempotency key; null for none.</summary>
    byte[]? KeptUnder(string key) => null;
}

/// <summary>The keys of [<paramref name="Start"/>, <paramref name="End"/>), in the order of their bytes.</summary>
/// <param name="Start">The first key; empty for the first of the table.</param>
/// <param name="End">The first key that is not meant; empty for no bound.</param>
public readonly record struct KeyRange(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    /// <summary>Every key.</summary>
    public static KeyRange All => default;

    /// <summary>Whether a key is one of them.</summary>
    public bool Has(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(Start.Span) >= 0 && (End.IsEmpty || key.SequenceCompareTo(End.Span) < 0);

    /// <summary>Every key that begins with <paramref name="prefix"/> (all keys for an empty one).</summary>
    public static KeyRange Prefix(ReadOnlyMemory<byte> prefix)
    {
        var end = prefix.ToArray();
        var last = end.Length - 1;
        while (last >= 0 && end[last] == byte.MaxValue)
        {
            last--;
        }

        if (last < 0)
        {
            return new KeyRange(prefix, default);
        }

        end[last]++;
        return new KeyRange(prefix, end.AsMemory(0, last + 1));
    }
}
