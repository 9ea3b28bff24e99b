using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// The state machine's cache of the indexes that writes maintain, and the one place where a changed row changes its
/// entries. Every write to such a table goes through an overlay, and every overlay through <see cref="Maintain"/>.
/// </summary>
internal sealed class IndexedTables
{
    private readonly Dictionary<ReadOnlyMemory<byte>, ImmutableArray<TableIndex>> _tables = new(KeysByBytes.Instance);
    private readonly ConcurrentDictionary<string, int> _counts = new(StringComparer.Ordinal);

    /// <summary>Whether any table has an index, even a failed one.</summary>
    public bool Any => _tables.Count > 0;

    /// <summary>The tables of entries whose index was just dropped or has failed, until they are cleared.</summary>
    public Queue<string> Abandoned { get; } = [];

    /// <summary>How many indexes the writes of a table maintain. Only this is safe from any thread.</summary>
    public int CountOf(string table) => Any && _counts.TryGetValue(table, out var count) ? count : 0;

    public bool Has(ReadOnlySpan<byte> table) => Any && !Of(table).IsEmpty;

    public ImmutableArray<TableIndex> Of(ReadOnlySpan<byte> table) =>
        _tables.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(table, out var indexes) ? indexes : [];

    /// <summary>Updates the cache for a row of <see cref="SystemTables.Indexes"/>, which is empty if removed.</summary>
    public void OnChanged(ReadOnlySpan<byte> table, ReadOnlySpan<byte> row)
    {
        var all = TableIndex.Read(row);
        var maintained = all.RemoveAll(static index => index.State == IndexState.Failed);
        foreach (var gone in Of(table).Where(before => !maintained.Any(index => index.Id == before.Id)))
        {
            Abandoned.Enqueue(gone.Entries);
        }

        if (all.IsEmpty)
        {
            _tables.Remove(table.ToArray());
            _counts.TryRemove(Names.Of(table), out _);
        }
        else
        {
            _tables[table.ToArray()] = maintained;
            _counts[Names.Of(table)] = maintained.Length;
        }
    }

    /// <summary>Adds to a transaction's changes those of indexes that follow from them.</summary>
    /// <param name="rows">The transaction, with the final values of its rows.</param>
    /// <param name="cleared">The table of which the same revision clears a range; null for none.</param>
    public void Maintain(Overlay rows, byte[]? cleared)
    {
        foreach (var row in rows.Changes.ToList())
        {
            if (Of(row.Id.Table) is { IsEmpty: false } indexes)
            {
                MoveEntries(rows, row, indexes);
            }
            else if (row.Id.Table.AsSpan().SequenceEqual("$tables"u8))
            {
                FollowDefinition(rows, row);
            }
        }

        if (cleared is not null && Has(cleared))
        {
            // A clear takes the same time for any number of rows, so it leaves their entries to a sweep.
            var table = Encoding.UTF8.GetString(cleared);
            var indexes = TableIndex.Of(rows, table);
            TableIndex.Store(
                rows,
                table,
                indexes.Select(index =>
                    index.State == IndexState.Failed ? index : index with { StaleAt = rows.Revision }
                )
            );
        }
    }

    private static void MoveEntries(Overlay rows, OverlayRow row, ImmutableArray<TableIndex> indexes)
    {
        var key = row.Id.Key;
        using var before = row.Before.Exists ? UserJson.TryParse(rows.ValueBefore(row)) : null;
        using var after = row.Metadata.Exists ? UserJson.TryParse(row.Value) : null;
        foreach (var index in indexes)
        {
            var removed = EntryOf(index, key, before, row.Before, out var wasExclusive);
            var added = EntryOf(index, key, after, row.Metadata, out _);
            if (removed.AsSpan().SequenceEqual(added))
            {
                continue;
            }

            // Another row may have taken the values over, earlier in this loop or during a build.
            if (removed is not null && (!wasExclusive || IsHeldBy(rows.Find(index.Entries, removed), key)))
            {
                rows.Delete(index.Entries, removed);
            }

            if (added is not null)
            {
                rows.Put(index.Entries, added, contentType: null, key);
            }
        }
    }

    private static byte[]? EntryOf(
        TableIndex index,
        byte[] key,
        JsonDocument? value,
        in RowMetadata row,
        out bool isExclusive
    )
    {
        isExclusive = false;
        return row.Exists ? index.EntryOf(key, value?.RootElement ?? default, out isExclusive) : null;
    }

    private static bool IsHeldBy(Row? entry, byte[] key) => entry is not null && entry.Value.Span.SequenceEqual(key);

    /// <summary>
    /// A table's indexes go with it. The leader rejects a definition that an index does not fit, but it can't reject
    /// another site's, so the index fails then.
    /// </summary>
    private static void FollowDefinition(Overlay rows, OverlayRow definition)
    {
        var table = Encoding.UTF8.GetString(definition.Id.Key);
        if (!definition.Metadata.Exists)
        {
            TableIndex.Store(rows, table, []);
            return;
        }

        foreach (var index in TableIndex.Of(rows, table))
        {
            if (IndexRules.CheckChange(definition.Value, index) is { } reason)
            {
                index.Fail($"the table was changed: {reason}").Store(rows, table);
            }
        }
    }
}
