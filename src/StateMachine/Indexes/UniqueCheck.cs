using System.Text;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Finds the unique index that writes would violate. The entries are still those from before the transaction, so an
/// entry only names a row that may have the values, and that row's newest value decides. This lets rows swap values,
/// and passes over the entries that a clear has left.
/// </summary>
internal sealed class UniqueCheck(Overlay rows, IndexedTables indexed)
{
    // The rows that have taken values in this transaction, by the index's id and the entry.
    private readonly Dictionary<(long Index, string Entry), ReadOnlyMemory<byte>> _claims = [];

    /// <summary>Checks all changes of a transaction, and returns the violated index or null.</summary>
    public static TableIndex? Of(Overlay rows, IndexedTables indexed)
    {
        UniqueCheck? check = null;
        foreach (var row in rows.Changes)
        {
            if (row.Metadata.Exists && indexed.Of(row.Id.Table).Any(static index => index.IsUnique))
            {
                check ??= new UniqueCheck(rows, indexed);
                if (check.Claim([new(Names.Of(row.Id.Table), row.Id.Key, row.Value)], out _) is { } violated)
                {
                    return violated;
                }
            }
        }

        return null;
    }

    /// <summary>Claims the values of rows that are written together, unless that violates an index.</summary>
    /// <param name="writes">The rows, which the overlay need not have yet.</param>
    /// <param name="at">The position of the row that violates the index.</param>
    public TableIndex? Claim(IReadOnlyList<Written> writes, out int at)
    {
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
                if (!isExclusive)
                {
                    continue;
                }

                var name = (index.Id, Encoding.Latin1.GetString(entry));
                if (!claims.TryGetValue(name, out var holder) && !_claims.TryGetValue(name, out holder))
                {
                    holder = rows.Find(index.Entries, entry)?.Value ?? key;
                }

                if (!holder.Span.SequenceEqual(key.Span) && index.IsEntryOf(entry, Newest(writes, table, holder)))
                {
                    // A row that has had the values all along is a duplicate that the build will report.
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

    private Row? Newest(IReadOnlyList<Written> writes, string table, ReadOnlyMemory<byte> key) =>
        writes.LastOrDefault(write => write.Table == table && write.Key.Span.SequenceEqual(key.Span)) is { } written
            ? new Row(key, written.Value, ContentType: null, rows.Revision, Created: 0, Version: 0)
            : rows.Find(table, key.Span);

    /// <summary>A row's new value, which is empty for a delete.</summary>
    public sealed record Written(string Table, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value);
}
