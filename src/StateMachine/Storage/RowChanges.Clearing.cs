using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class collects the changes of one log entry in <c>batch</c>, for the RocksDB store <c>database</c>. This part
/// measures ranges, and clears them: it removes all their rows at once. Those stay in place, hidden, until they are
/// settled, that is, moved to the history.
/// </content>
internal sealed partial class RowChanges
{
    /// <summary>Each read checks each cleared range, so leases that end faster than they settle stop adding more.</summary>
    private const int MaxRangesForLeases = 32;

    /// <summary>The cleared ranges whose rows have not yet moved to the history, including this entry's.</summary>
    public ClearedRanges Cleared
    {
        get => _leases.Cleared;
        private set => _leases.Cleared = value;
    }

    /// <summary>
    /// The rows and bytes of a range at <paramref name="revision"/>, which includes the earlier transactions of this
    /// entry. <paramref name="known"/> is its size at an earlier revision, which can save a recount.
    /// </summary>
    public TableSize SizeOf(string table, KeyRange range, KnownSize known, long revision)
    {
        // A reader of the store can save the scan, unless this entry has cleared some of the range.
        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
        if (!Cleared.OverlapsAfter(_stored.Revision, from, to))
        {
            using var rows = new RowReader(ViewOfStored());
            var stored = rows.SizeOf(table, range, maxRows: long.MaxValue, known);
            return revision == _stored.Revision || !range.HasKeys()
                ? stored
                : stored + PendingGrowth(rows, table, range);
        }

        var size = default(TableSize);
        using var iterator = Scan(Encoding.UTF8.GetBytes(table), range.Start.Span, range.End.Span, descending: false);
        while (iterator.Next())
        {
            size += new TableSize(Rows: 1, Bytes: iterator.Key.Length + iterator.Value.Length);
        }

        return size;
    }

    /// <summary>
    /// Counts the rows of a range from the count index, without scanning them; null if the index can't tell.
    /// </summary>
    public long? CountFromIndex(string table, KeyRange range)
    {
        // The index does not know a range that this entry has cleared.
        if (Cleared.After(_stored.Revision) is not [])
        {
            return null;
        }

        // Count the rows as they were before the entry, and correct that by the entry's own changes. If the
        // index can't tell, the count is null, and adding to it leaves it null.
        using var rows = new RowReader(ViewOfStored());
        return rows.CountFromIndex(table, range, _stored.Revision) + PendingGrowth(rows, table, range).Rows;
    }

    /// <inheritdoc/>
    public List<(long Lease, RowId Row)> LeasedRows(ReadOnlySpan<byte> table, KeyRange range, TableSize size)
    {
        // The index is ordered by lease, so all of it must be read. If it is larger than the range, read the range.
        if (_leases.InRange(table, range, size) is { } listed)
        {
            return listed;
        }

        var name = table.ToArray();
        List<(long, RowId)> found = [];
        using var iterator = Scan(table, range.Start.Span, range.End.Span, descending: false);
        for (var count = size.Rows; count > 0 && iterator.Next(); count--)
        {
            if (iterator.Metadata.Lease > 0)
            {
                found.Add((iterator.Metadata.Lease, new RowId(name, iterator.Key.ToArray())));
            }
        }

        return found;
    }

    /// <summary>
    /// Clears a range of a known size. It stores only a record of the range, and touches none of its rows.
    /// </summary>
    public void RemoveAll(ReadOnlySpan<byte> table, KeyRange range, TableSize size, long revision, bool staysListed)
    {
        var (from, to) = RowKey.Range(table, range);
        OnTableChanged(table, new TableSize(-size.Rows, -size.Bytes), revision);
        Add(new ClearedRange(revision, from, to, Next: from, size.Bytes) { StaysListed = staysListed });
        if (staysListed)
        {
            _isCacheAheadOfStore = true;
            _leases.OnHidden(table, range);
        }

        // The cache of written rows may have some of the range. Clearing it frees the found row's record too.
        _found.Release();
        _cache.Clear();
    }

    // A row that this entry has written is not in the store yet, so a later lookup would not find it to settle it.
    public bool CanHide(in RowMetadata row) => row.Revision <= _stored.Revision;

    public bool IsWorthHiding(TableSize rowsOfLease, int otherLeases) =>
        Cleared.Count + otherLeases < MaxRangesForLeases
        && (rowsOfLease.Rows >= database.Options.MinHiddenRows || rowsOfLease.Bytes >= database.Options.MinHiddenBytes);

    public void Hide(in RowId row, long bytes, long revision) =>
        OnRemoved(_found.MoveTo(row.Table, row.Key), bytes, revision, isHidden: true);

    public void RemoveAllOfLease(long lease, long bytes, long revision) =>
        Add(ClearedRange.OfLease(lease, revision, bytes));

    /// <summary>Called between entries, after some cleared rows have moved to the history.</summary>
    public void OnSettled(ClearedRanges remaining)
    {
        _stored = _stored with { Cleared = remaining };
        Cleared = remaining;
    }

    private void Add(ClearedRange range)
    {
        range = range with { Number = Cleared.CountOf(range.Revision) };
        batch.Put(Family.Meta, range.Key, range.Write());
        // Older versions would show the hidden rows, so they must not open this store any more.
        UseNewestFormat();
        Cleared = Cleared.With(range);
    }

    /// <summary>How this entry's changes of single rows have changed the size of a range.</summary>
    private TableSize PendingGrowth(RowReader stored, string table, KeyRange range)
    {
        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
        var changed = new List<ReadOnlyMemory<byte>>();
        _pending.AddKeysBetween(changed, from, to);
        var growth = default(TableSize);
        foreach (var key in changed)
        {
            if (_pending.TryGet(key.Span, out var row) && row.Metadata.Exists)
            {
                growth += TableSizes.Of(key.Span, row.Record.Span);
            }

            if (stored.Get(table, RowKey.KeyOf(key.Span), _stored.Revision) is { } before)
            {
                growth -= new TableSize(Rows: 1, before.Key.Length + before.Value.Length);
            }
        }

        return growth;
    }

    /// <summary>
    /// If the row that was just looked up belongs to a cleared range, moves it to the history now, followed by a
    /// tombstone, which leaves it absent.
    /// </summary>
    private void SettleIfCleared()
    {
        // The revision that cleared the row; 0 if none did.
        var clearedAt = _found.Metadata.Exists ? Cleared.RevisionOf(_found.Key, _found.Record) : 0;
        if (clearedAt <= 0)
        {
            return;
        }

        PutTombstone(_found.Key, clearedAt);
        Supersede(_found.Key, _found.Metadata, _found.Record);
        batch.Delete(Family.Rows, _found.Key);
        if (_found.Metadata.Lease > 0 && Cleared.StayListed(_found.Metadata.Lease, _found.Key))
        {
            _leases.RemoveHidden(LeaseIndex.KeyOf(_found.Metadata.Lease, _found.Key));
        }

        _found.BecomeAbsent();
    }
}
