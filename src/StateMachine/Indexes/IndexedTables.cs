using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Keeps secondary indexes in step with their tables, and caches which indexes each table has. An index's entries are
/// rows of a system table: the key has the indexed values, and the value is the key of the indexed row.
/// </summary>
/// <remarks>
/// A transaction collects its changes in an <see cref="Overlay"/>. When it commits, <c>EntryApplication</c> calls
/// <see cref="Maintain"/>, which adds the changes of entries to that overlay. For example, a row's indexed city changes
/// from Oslo to Rome: its entry under Oslo is deleted, and one under Rome is written, in the same revision.
/// </remarks>
internal sealed class IndexedTables
{
    // By table: its indexes that have not failed, and their number for other threads.
    private readonly Dictionary<ReadOnlyMemory<byte>, ImmutableArray<TableIndex>> _tables = new(KeysByBytes.Instance);
    private readonly ConcurrentDictionary<string, int> _counts = new(StringComparer.Ordinal);

    // By the id of each index that is being built.
    private readonly ConcurrentDictionary<long, OutdatedEntries> _outdated = new();

    /// <summary>Whether any table has an index, even a failed one.</summary>
    public bool Any => _tables.Count > 0;

    /// <summary>
    /// The system tables with the entries of indexes that were just dropped, have failed or have lost all rows.
    /// <c>EntryApplication</c> empties them after the transaction.
    /// </summary>
    public Queue<string> Abandoned { get; } = [];

    /// <summary>How many indexes a write to a table must update. Safe from any thread.</summary>
    public int CountOf(string table) => Any && _counts.TryGetValue(table, out var count) ? count : 0;

    /// <summary>Null unless the index is being built. Safe from any thread.</summary>
    public OutdatedEntries? OutdatedEntriesOf(long index) => _outdated.GetValueOrDefault(index);

    public bool Has(ReadOnlySpan<byte> table) => Any && !Of(table).IsEmpty;

    public ImmutableArray<TableIndex> Of(ReadOnlySpan<byte> table) =>
        _tables.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(table, out var indexes) ? indexes : [];

    /// <summary>
    /// Updates the cache from a table's row in <see cref="SystemTables.Indexes"/>, which lists its indexes. The row is
    /// empty if it was removed.
    /// </summary>
    public void OnChanged(ReadOnlySpan<byte> table, ReadOnlySpan<byte> row, long revision)
    {
        var all = TableIndex.Read(row);
        var maintained = all.RemoveAll(static index => index.State == IndexState.Failed);
        foreach (var gone in Of(table).Where(before => !maintained.Any(index => index.Id == before.Id)))
        {
            Abandoned.Enqueue(gone.Entries);
            _outdated.TryRemove(gone.Id, out _);
        }

        foreach (var index in maintained)
        {
            if (index.State != IndexState.Building)
            {
                _outdated.TryRemove(index.Id, out _);
            }
            else if (index.StaleAt == revision || !_outdated.ContainsKey(index.Id))
            {
                // A clear does not name its rows, so nothing that was read before it is certain.
                _outdated[index.Id] = new OutdatedEntries(since: revision);
            }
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

    /// <summary>Adds to <see cref="Abandoned"/> those tables of entries that no maintained index has.</summary>
    public void AbandonUnowned(IEnumerable<string> tables)
    {
        var owned = _tables.Values.SelectMany(static indexes => indexes.Select(static index => index.Entries));
        foreach (var table in tables.Except(owned).Order(StringComparer.Ordinal))
        {
            Abandoned.Enqueue(table);
        }
    }

    /// <summary>Updates the indexes for the rows and table definitions that a transaction has changed.</summary>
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

        MarkStale(rows, cleared);
        foreach (var range in rows.Cleared)
        {
            MarkStale(rows, range.Table);
        }
    }

    private void MarkStale(Overlay rows, byte[]? cleared)
    {
        if (cleared is not null && Has(cleared))
        {
            // A clear removes a range of rows without reading them, so their entries can't be found here. Mark the
            // indexes as stale instead. The leader's IndexBuilder removes those entries later.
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

    /// <summary>In each index, replaces the entry for a row's old value with the entry for its new value.</summary>
    private void MoveEntries(Overlay rows, OverlayRow row, ImmutableArray<TableIndex> indexes)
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

            if (removed is not null && index.State == IndexState.Building)
            {
                _outdated[index.Id].Add(removed, rows.StoredSizeOf(Names.Of(row.Id.Table)).Rows);
            }

            // In a unique index, an entry's key may consist of the values alone (it is exclusive). Another row may have
            // taken that entry over, earlier in this transaction or while the index is built, and then it must stay.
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
    /// Handles a change of a table's definition. Dropping the table drops its indexes. An index that does not fit the
    /// new definition is marked as failed. The leader rejects such a definition from a client, but it can't reject one
    /// that comes from another site.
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
