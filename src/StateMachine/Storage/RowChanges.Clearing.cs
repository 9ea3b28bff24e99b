using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <content>Clearing a range. Its rows stay in place, hidden, until they are moved to the history.</content>
internal sealed partial class RowChanges
{
    // The cleared ranges before the current entry.
    private ClearedRanges _storedCleared = cleared;

    /// <summary>The cleared ranges whose rows have not yet moved to the history.</summary>
    public ClearedRanges Cleared { get; private set; } = cleared;

    public TableSize SizeOf(string table, KeyRange range, KnownSize known, long revision)
    {
        // The entry has changed nothing yet, so a reader of the store can be used, which may save the scan.
        if (revision == _revisionBeforeEntry)
        {
            using var rows = new RowReader(
                new ReadView(database, new AppliedPosition { Revision = revision }, Floor, Cleared)
            );
            return rows.SizeOf(table, range, long.MaxValue, known);
        }

        // This entry has earlier changes that no view has yet, so scan through the pending rows.
        var size = default(TableSize);
        using var iterator = Scan(Encoding.UTF8.GetBytes(table), range.Start.Span, range.End.Span, descending: false);
        while (iterator.Next())
        {
            size += new TableSize(1, iterator.Key.Length + iterator.Value.Length);
        }

        return size;
    }

    public long? CountFromIndex(string table, KeyRange range)
    {
        // The index does not know a range that this entry has cleared.
        if (Cleared != _storedCleared)
        {
            return null;
        }

        // Count the rows as they were before the entry, and correct that by the entry's own changes.
        var before = new AppliedPosition { Revision = _revisionBeforeEntry };
        using var rows = new RowReader(new ReadView(database, before, Math.Min(Floor, _revisionBeforeEntry), Cleared));
        var count = rows.CountFromIndex(table, range, _revisionBeforeEntry);
        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
        var changed = new List<ReadOnlyMemory<byte>>();
        _pending.AddKeysBetween(changed, from, to);
        foreach (var key in changed)
        {
            var exists = _pending.TryGet(key.Span, out var row) && row.Metadata.Exists;
            var existed = rows.Get(table, RowKey.KeyOf(key.Span), _revisionBeforeEntry) is not null;
            count += (exists ? 1 : 0) - (existed ? 1 : 0);
        }

        return count;
    }

    public List<(long Lease, RowId Row)> LeasedRows(ReadOnlySpan<byte> table, KeyRange range) =>
        _leases.InRange(table, range);

    public void RemoveAll(ReadOnlySpan<byte> table, KeyRange range, TableSize size, long revision)
    {
        var (from, to) = RowKey.Range(table, range);
        var removed = new ClearedRange(revision, from, to, from, size.Bytes);
        sizes.Change(table, new TableSize(-size.Rows, -size.Bytes));
        batch.Put(Family.Meta, removed.Key, removed.Write());
        UseNewestFormat();
        Cleared = Cleared.With(removed);
        _recentRows.Clear();
    }

    /// <summary>Called between entries, after some cleared rows have moved to the history.</summary>
    public void OnSettled(ClearedRanges remaining) => Cleared = _storedCleared = remaining;

    /// <summary>
    /// If the found row belongs to a cleared range, moves it to the history now and reports it as absent.
    /// </summary>
    private RowMetadata SettleIfCleared(ReadOnlySpan<byte> rowKey)
    {
        var clearedAt = _found.Exists ? Cleared.RevisionOf(rowKey, _found.Revision) : 0;
        if (clearedAt <= 0)
        {
            return _found;
        }

        PutTombstone(Supersede(rowKey, _found, FoundRecord), clearedAt);
        batch.Delete(Family.Rows, rowKey);
        Release();
        return RowMetadata.None;
    }
}
