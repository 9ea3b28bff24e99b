using System.Text;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Checks that a transaction gives no two rows the same values in a unique index. It runs before the commit updates the
/// indexes, so their entries still describe the rows as they were before the transaction.
/// </summary>
/// <remarks>
/// An entry therefore only names a row that may have the values, and that row's newest value decides. For example, a
/// transaction swaps the emails of the rows A and B. The entry for A's new email still names B, but B no longer has
/// that email, so there is no violation. Entries whose rows a range delete has removed are ignored in the same way.
/// </remarks>
internal sealed class UniqueCheck(Overlay rows, IndexedTables indexed)
{
    // The key of the row that has taken an entry in this transaction. The entry's bytes are stored as a Latin-1 string,
    // so that they compare by value.
    private readonly Dictionary<(long Index, string Entry), ReadOnlyMemory<byte>> _claims = [];

    /// <summary>Checks all changes of a transaction, and returns the first violation or null.</summary>
    public static (TableIndex Index, RowId Row)? Of(Overlay rows, IndexedTables indexed)
    {
        UniqueCheck? check = null;
        foreach (var row in rows.Changes)
        {
            if (row.Metadata.Exists && indexed.Of(row.Id.Table).Any(static index => index.IsUnique))
            {
                check ??= new UniqueCheck(rows, indexed);
                if (check.Claim([new(Names.Of(row.Id.Table), row.Id.Key, row.Value)], out _) is { } violated)
                {
                    return (violated, row.Id);
                }
            }
        }

        return null;
    }

    /// <summary>
    /// Records the indexed values of rows that are written together. If one row violates an index, this returns that
    /// index and records nothing. Otherwise it returns null.
    /// </summary>
    /// <param name="writes">The rows, which the overlay need not have yet.</param>
    /// <param name="at">The position of the row that violates the index.</param>
    public TableIndex? Claim(IReadOnlyList<Written> writes, out int at)
    {
        // The claims of this call. They join _claims only if all rows pass.
        Dictionary<(long, string), ReadOnlyMemory<byte>> claims = [];
        for (at = 0; at < writes.Count; at++)
        {
            var (table, key, value) = writes[at];
            var indexes = indexed.Of(Encoding.UTF8.GetBytes(table)).RemoveAll(static index => !index.IsUnique);
            using var json = indexes.IsEmpty || value.IsEmpty ? null : UserJson.TryParse(value);
            foreach (var index in value.IsEmpty ? [] : indexes)
            {
                var entry = index.EntryOf(key.Span, json?.RootElement ?? default, out var isExclusive);
#if CHAOS
                isExclusive &= !Mutant.Is(Mutant.IgnoreUnique);
#endif
                // Values that include a null need not be unique.
                if (!isExclusive)
                {
                    continue;
                }

                // Find the row that holds these values: among this call's rows, those of earlier calls, or in the
                // index. If there is none, this row is the holder.
                var name = (index.Id, Encoding.Latin1.GetString(entry));
                if (!claims.TryGetValue(name, out var holder) && !_claims.TryGetValue(name, out holder))
                {
                    holder = rows.Find(index.Entries, entry)?.Value ?? key;
                }

                var isHeldByOtherRow =
                    !holder.Span.SequenceEqual(key.Span) && index.IsEntryOf(entry, Newest(writes, table, holder));
                if (isHeldByOtherRow)
                {
                    // While the index is being built, the table may have old duplicates. A write that keeps its row's
                    // values is accepted then, and the build reports the duplicate.
                    if (index.State == IndexState.Ready || !index.IsEntryOf(entry, rows.FindStored(table, key.Span)))
                    {
                        return index;
                    }

                    continue;
                }

                claims[name] = key;
            }
        }

        foreach (var (name, key) in claims)
        {
            _claims[name] = key;
        }

        return null;
    }

    // A row as it will be after the writes. Only its key and value are meaningful.
    private Row? Newest(IReadOnlyList<Written> writes, string table, ReadOnlyMemory<byte> key) =>
        writes.LastOrDefault(write => write.Table == table && write.Key.Span.SequenceEqual(key.Span)) is { } written
            ? new Row(key, written.Value, ContentType: null, rows.Revision, Created: 0, Version: 0)
            : rows.Find(table, key.Span);

    /// <summary>A row's new value, which is empty for a delete.</summary>
    public sealed record Written(string Table, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);
}
