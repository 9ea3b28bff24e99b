namespace RaftCluster.StateMachine;

/// <summary>
/// A consistent snapshot of all rows, which later writes do not affect. Dispose it soon, because it delays the
/// storage's cleanup. Not thread-safe.
/// </summary>
public interface IRowReader : IDisposable
{
    /// <summary>
    /// How far the log was applied when this snapshot (the view) was taken: the index, and the revision.
    /// </summary>
    AppliedPosition Position { get; }

    /// <summary>Revisions below this one can no longer be read (their history was compacted); at least 0.</summary>
    long OldestRevision { get; }

    /// <summary>
    /// The number of storage tombstones that this thread's reads have skipped so far. The difference between two
    /// readings measures a cost. It varies between nodes, so applying an entry must never depend on it.
    /// </summary>
    long SkippedTombstones => 0;

    /// <summary>
    /// Charges the rows that are read from now on to a meter, at the latest when the view is disposed. Single rows of
    /// system tables are free, because most requests look some up.
    /// </summary>
    void ChargeTo(IRowMeter meter) { }

    /// <summary>
    /// From now on, reads and counts leave out the rows whose <see cref="Leases.RowDeadlines"/> are at or before a
    /// time. The sizes of tables and the change log still have them.
    /// </summary>
    void HideExpired(long time) { }

    /// <summary>Reads one row as it stood at a revision.</summary>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision.</param>
    /// <returns>The row, or null when there was none.</returns>
    Row? Get(string table, ReadOnlySpan<byte> key, long revision);

    /// <summary>For a row that is absent at a revision: the revision of the delete that removed it.</summary>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision, and at least 1.</param>
    /// <returns>0 if there was no such delete from <see cref="OldestRevision"/> on.</returns>
    long RemovedAt(string table, ReadOnlySpan<byte> key, long revision) => 0;

    /// <summary>Reads the rows of a range as they stood at a revision, in the order of their keys' bytes.</summary>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision.</param>
    /// <returns>The rows, read lazily; valid until the reader is disposed.</returns>
    IEnumerable<Row> Range(string table, KeyRange range, long revision, bool descending = false);

    /// <summary>
    /// The same for a list. It leaves out the rows that <paramref name="skips"/> names, without copying them. It may
    /// also leave out stale index entries, so applying an entry must not use it.
    /// </summary>
    IEnumerable<Row> List(string table, KeyRange range, long revision, bool descending, RowPredicate? skips = null) =>
        Range(table, range, revision, descending).Where(row => skips?.Invoke(row.Key.Span, row.Value.Span) != true);

    /// <summary>
    /// Whether the large range delete at <paramref name="clearedAt"/>, or an earlier one, is known to have covered a
    /// key after <paramref name="since"/>. It reads no row, and false proves nothing.
    /// </summary>
    bool WasCleared(string table, ReadOnlySpan<byte> key, long since, long clearedAt) => false;

    /// <summary>
    /// Reports that all entries in a range of an index's table were stale at a revision. <see cref="List"/> may then
    /// leave them out until they are written again. <see cref="Range"/> still returns them.
    /// </summary>
    /// <param name="isPast">Whether the revision was already old when the read began.</param>
    void MarkStale(string table, KeyRange entries, long count, long revision, bool isPast) { }

    /// <summary>Counts the rows of a range as they stood at a revision, one by one.</summary>
    long Count(string table, KeyRange range, long revision);

    /// <summary>Counts the rows of a range at a revision from an index, whatever their number and length.</summary>
    /// <returns>Null if there is no usable index, as for a system table or while the index is being built.</returns>
    long? CountFromIndex(string table, KeyRange range, long revision) => null;

    /// <summary>Counts the next batch of rows of a range, so that a caller can count in steps.</summary>
    /// <param name="rest">The keys to count; on return, those not yet counted.</param>
    /// <param name="revision">From <see cref="OldestRevision"/> to the view's revision.</param>
    /// <returns>The count. Less than <paramref name="max"/> means that the range is exhausted.</returns>
    long Count(string table, ref KeyRange rest, long revision, int max);

    /// <summary>
    /// Reads one of the <see cref="Notes"/>, small replicated values outside the rows; empty when there is none.
    /// </summary>
    byte[] ReadNote(ReadOnlySpan<byte> name) => [];

    /// <summary>The notes between two names, in their order. They are read lazily.</summary>
    IEnumerable<(byte[] Name, byte[] Value)> ReadNotes(byte[] start, byte[] exclusiveEnd) => [];

    /// <summary>
    /// A key for caches of table definitions, indexes and lineages: views that return the same instance have the same
    /// ones. Null if that is unknown. It varies between nodes, so applying an entry must never depend on it.
    /// </summary>
    object? CatalogVersion => null;

    /// <summary>The timelines up to this view's revision.</summary>
    Timelines Timelines => new([], Position.Revision);

    /// <summary>The revisions that restores have skipped. A read at one of them shows the restored rows.</summary>
    RevisionGaps Gaps => RevisionGaps.None;

    /// <summary>
    /// Reads a part of a subscription's saved delivery progress; null when there is none. The position has its deltas
    /// applied.
    /// </summary>
    ProgressRecord? ProgressOf(string name, ProgressPart part) => null;

    /// <summary>Reads the deltas that are stored after a subscription's position, oldest first.</summary>
    IEnumerable<ProgressRecord> ProgressDeltasOf(string name) => [];

    /// <summary>
    /// The rows and bytes that a table has now. It costs one lookup, because every change updates the totals.
    /// </summary>
    TableSize SizeOf(string table);

    /// <summary>How much a range holds now.</summary>
    /// <param name="maxRows">Where to stop counting.</param>
    /// <param name="known">
    /// The range's size at an earlier revision, which can save a recount; default if unknown.
    /// </param>
    TableSize SizeOf(string table, KeyRange range, long maxRows = long.MaxValue, KnownSize known = default)
    {
        var size = default(TableSize);
        foreach (var row in Range(table, range, Position.Revision))
        {
            size += new TableSize(1, row.Key.Length + row.Value.Length);
            if (size.Rows >= maxRows)
            {
                break;
            }
        }

        return size;
    }

    /// <summary>
    /// The rows that are on a lease now, in the order of their tables' names' length, names and keys.
    /// </summary>
    /// <returns>The rows, read lazily; valid until the reader is disposed.</returns>
    IEnumerable<RowName> RowsOfLease(long lease);

    /// <summary>
    /// Estimates the memory that a transaction needs to remove a range. It holds the keys, but no values.
    /// </summary>
    /// <param name="isClearing">
    /// Whether the range is removed at once (<see cref="Clearing"/>), which holds only the keys of rows on leases.
    /// </param>
    /// <param name="max">Where to stop counting.</param>
    long MemoryToRemove(string table, KeyRange range, bool isClearing, long max) => 0;

    /// <summary>
    /// The names of all tables that have a row or ever had one, in the order of their lengths and then their bytes.
    /// </summary>
    IReadOnlyList<string> Tables();

    /// <summary>
    /// How many tables have a row or ever had one. Unlike <see cref="Tables"/>, it never walks through removed rows.
    /// </summary>
    int CountTables() => Tables().Count;

    /// <summary>
    /// Iterates over the change log, from the first transaction at or after a position up to the view's revision. The
    /// log has every revision from <see cref="OldestRevision"/> on.
    /// </summary>
    /// <param name="from">The start position, whose revision must be at least <see cref="OldestRevision"/>.</param>
    /// <returns>
    /// The iterator, positioned before the first transaction; valid until it or the reader is disposed.
    /// </returns>
    IChangeIterator Changes(ChangePosition from);

    /// <summary>
    /// The outcomes stored under idempotency keys, in the order in which they will be evicted.
    /// </summary>
    /// <param name="time">Since when, in microseconds since 1970 (UTC); 0 for all.</param>
    /// <returns>The outcomes, read lazily; valid until the reader is disposed.</returns>
    IEnumerable<StoredOutcomeRecord> OutcomesStoredSince(long time);

    /// <summary>The same for the requests that other sites received, whose outcomes are evicted separately.</summary>
    IEnumerable<StoredOutcomeRecord> ReceiptsStoredSince(long time) => [];

    /// <summary>The outcome that travels with a transaction to other sites. Rising revisions are fastest.</summary>
    StoredOutcomeRecord? FindSharedOutcome(long time, long revision) => null;

    /// <summary>The record that is stored under an idempotency key; null for none.</summary>
    byte[]? FindOutcomeRecord(string key) => null;
}

/// <summary>Tests a row where it is stored.</summary>
public delegate bool RowPredicate(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

/// <summary>The keys of [<paramref name="Start"/>, <paramref name="End"/>), in the order of their bytes.</summary>
/// <param name="Start">The first key; empty for the first of the table.</param>
/// <param name="End">The exclusive end; empty for no bound.</param>
public readonly record struct KeyRange(ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End)
{
    public static KeyRange All => default;

    public bool Contains(ReadOnlySpan<byte> key) =>
        key.SequenceCompareTo(Start.Span) >= 0 && (End.IsEmpty || key.SequenceCompareTo(End.Span) < 0);

    /// <summary>Moves a bound that lies outside the range to its nearer end.</summary>
    public ReadOnlyMemory<byte> Clamp(ReadOnlyMemory<byte> bound)
    {
        if (bound.Span.SequenceCompareTo(Start.Span) < 0)
        {
            return Start;
        }

        return Contains(bound.Span) ? bound : End;
    }

    /// <summary>The keys that are in both ranges.</summary>
    public KeyRange Within(KeyRange other) => new(Clamp(other.Start), other.End.IsEmpty ? End : Clamp(other.End));

    /// <summary>Every key that begins with <paramref name="prefix"/> (all keys for an empty one).</summary>
    public static KeyRange Prefix(ReadOnlyMemory<byte> prefix)
    {
        // The end is the prefix with its last byte incremented: "ab" ends at "ac". A trailing 0xFF can't be
        // incremented, and is dropped. If no byte is left, the range has no end.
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
