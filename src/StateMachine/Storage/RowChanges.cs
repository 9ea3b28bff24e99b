using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Collects one entry's row changes in its write batch. One instance serves all entries in turn. Not thread-safe.
/// </summary>
/// <remarks>
/// Writing takes two steps: <see cref="Find"/> selects a row, and <see cref="Write"/> or <see cref="Remove(long)"/>
/// changes it. After the batch is written, <see cref="Accept"/> confirms the entry, and <see cref="Clear"/> always ends
/// it.
/// <para>
/// A row's record is its stored form: metadata, content type and value. The current record is in the column family
/// <c>Rows</c>. A replaced one moves to <c>History</c>, under the row's group (a key prefix for all its versions) and
/// its revision, or to <c>Former</c>, under the revision that replaced it.
/// </para>
/// <para>
/// The other parts of this class are Clearing (ranges that are removed at once), Notes (metadata outside the rows) and
/// Progress (the records of subscriptions).
/// </para>
/// </remarks>
internal sealed partial class RowChanges(
    Database database,
    EntryBatch batch,
    EntryMemory memory,
    TableSizes sizes,
    long floor,
    ClearedRanges cleared,
    long revision
) : IRowChanges, IDisposable
{
    // Memory for records and keys, which lasts until the entry ends.
    private readonly ByteArena _arena = new();

    // A lookup tries these three in order, and then RocksDB: the entry's own changes, the cache of written rows, and
    // the prefetched rows.
    private readonly PendingRows _pending = new();
    private readonly WrittenRowCache _cache = database.WrittenRows;
    private readonly FetchedRows _fetched = new(database);

    private readonly FoundRow _found = new(database.WrittenRows);
    private byte[] _historyKey = new byte[HistoryKey.UsualLength];

    private readonly LeaseIndex _leases = new(database, batch, cleared);
    private StoredState _stored = new(revision, cleared);
    private bool _usesFormer = database.UsesFormer;

    // No later transaction of the entry will look up the last one's rows, so they need not be kept as pending.
    private bool _isLastTransaction;

    // Whether the current transaction has called Expect.
    private bool _hasTransactionPrefetched;

    // The range in which the current transaction writes new rows, and whether the found row is one. Those bypass the
    // cache, from which they would only evict the rows of clients.
    private SparseRange? _newRows;
    private bool _isFoundNew;

    // Rows and the counts of leases go to their caches at once, before the entry is written.
    private bool _isCacheAheadOfStore;

    public string? FoundContentType => Names.OrNull(RowRecord.Read(_found.Record).ContentType);

    public ReadOnlySpan<byte> FoundValue => RowRecord.Read(_found.Record).Value;

    /// <summary>Whether some row may be on a lease.</summary>
    public bool HasLeases => _leases.IsInUse;

    /// <summary>The oldest revision that can be read once this entry is written.</summary>
    public long Floor { get; private set; } = floor;

    /// <summary>
    /// Whether the store, with this entry, puts superseded versions into the column family <see cref="Family.Former"/>.
    /// </summary>
    public bool UsesFormer => _usesFormer;

    /// <summary>
    /// Roughly how many changes were logged since the <see cref="CountIndex"/>, which counts the rows of ranges, was
    /// last asked to catch up. Long changes count as several.
    /// </summary>
    public long Unindexed { get; set; }

    public TableSize SizeOf(ReadOnlySpan<byte> table) => sizes.Of(table);

    public IEnumerable<string> TablesOfEntries() => sizes.TablesOfEntries();

    /// <summary>Keeps bytes until the entry is written: in memory while its budget lasts, and then in a file.</summary>
    public ReadOnlyMemory<byte> Retain(ReadOnlyMemory<byte> bytes) => memory.Retain(bytes);

    /// <summary>Keeps part of a response in the same way, but for as long as it is referenced.</summary>
    public ReadOnlyMemory<byte> RetainForResponse(ReadOnlyMemory<byte> bytes) => memory.RetainForResponse(bytes);

    /// <summary>
    /// Switches the store to the format with <see cref="Family.Former"/>.
    /// </summary>
    public void UseNewestFormat()
    {
        if (!_usesFormer)
        {
            batch.Put(Family.Meta, MetaRecords.FormatKey, [StoreFormat.WithFormer]);
            _usesFormer = true;
        }
    }

    /// <summary>Begins one of the entry's transactions.</summary>
    public void Begin(bool isLast)
    {
        _isLastTransaction = isLast;
        _hasTransactionPrefetched = false;
        _newRows = null;
    }

    /// <summary>Announces that a row will be looked up, so that it is prefetched together with others.</summary>
    public void Expect(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key)
    {
        var rowKey = _found.MoveTo(table, key);
        // Make space once for each transaction, so that it does not evict the rows that it has just prefetched.
        if (!_hasTransactionPrefetched)
        {
            _fetched.ClearIfHalfFull();
            _hasTransactionPrefetched = true;
        }

        _fetched.Expect(rowKey);
    }

    public void ExpectInstead(ReadOnlySpan<RowId> next)
    {
        // Rows so long that they overflow the buffer would only be read once more.
        if (_fetched.IsFull)
        {
            return;
        }

        _fetched.Clear();
        foreach (var row in next)
        {
            _fetched.Expect(_found.MoveTo(row.Table, row.Key));
        }
    }

    public bool TryExpectNew(ReadOnlySpan<byte> table, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last)
    {
        var (from, to) = RowKey.Range(table, new KeyRange(first.ToArray(), (byte[])[.. last, 0]));
        _newRows = SparseRange.TryRead(database, from, to);
        return _newRows is not null;
    }

    /// <summary>Looks up a row, and selects it for a write or a removal.</summary>
    public RowMetadata Find(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key)
    {
        Select(_found.MoveTo(table, key));
        // A large range delete only records its range in Cleared, so its rows may still be stored. Such a row is moved
        // to the history now ("settled"), and reported as absent.
        if (Cleared.Any)
        {
            SettleIfCleared();
        }

        return _found.Metadata;
    }

    private void Select(ReadOnlySpan<byte> rowKey)
    {
        _fetched.Complete();
        _isFoundNew = false;
        if (_pending.TryGet(rowKey, out var pending) && !pending.IsHidden)
        {
            _found.SelectCopied(pending.Metadata, pending.Record);
        }
        else if (_newRows?.Lacks(rowKey) == true)
        {
            _isFoundNew = true;
            _found.BecomeAbsent();
        }
        else if (_cache.Find(rowKey) is { } position)
        {
            _found.SelectCached(position);
        }
        else if (_fetched.TryGet(rowKey, out var fetched))
        {
            _found.SelectCopied(fetched.Metadata, fetched.Record);
        }
        else
        {
            _found.SelectStored(database.Get(Family.Rows, rowKey));
        }
    }

    /// <summary>Creates or replaces the row that was found last.</summary>
    public void Write(in RowMetadata after, ReadOnlySpan<byte> contentType, ReadOnlySpan<byte> value)
    {
        Invariant.Holds(_found.IsSelected, "a row must be looked up before it is written");
        var rowKey = _found.Key;
        var exists = _found.Metadata.Exists;
        var oldValueLength = exists ? RowRecord.Read(_found.Record).Value.Length : 0;
        var growth = exists
            ? new TableSize(Rows: 0, value.Length - oldValueLength)
            : new TableSize(Rows: 1, RowKey.KeyOf(rowKey).Length + value.Length);
        OnTableChanged(RowKey.TableOf(rowKey), growth, after.Revision);
        KeepReplacedVersion(rowKey, after, oldValueLength);

        // An index's entry may exist and yet lie in a gap, because it was stale.
        if (!exists || RowKey.TableOf(rowKey).StartsWith(SystemTables.IndexPrefix))
        {
            database.Gaps.OnInserted(rowKey, after.Revision);
        }

        var length = RowRecord.LengthOf(after, contentType, value);
        var fitsBudget = memory.TryReserve(length);
        var record = fitsBudget ? _arena.Allocate(length) : MemoryReturn.Allocate(length);
        RowRecord.Write(record.Span, after, contentType, value);
        batch.Put(Family.Rows, rowKey, record.Span);
        database.Unflushed.Add(rowKey);
        // The entry's later transactions must see the new record. Beyond the memory budget it is spilled to a file.
        var mustSpill = !fitsBudget && !_isLastTransaction;
        AddPending(rowKey, new PendingRow(after, mustSpill ? memory.Spill(record.Span) : record));

        // Release the found row first, because updating the cache overwrites or frees its record.
        _found.Release();
        _isCacheAheadOfStore = true;
        if (!_isFoundNew)
        {
            _cache.Set(rowKey, record.Span);
        }
    }

    /// <summary>Stores the found row's version, which a write replaces, for reads at old revisions.</summary>
    private void KeepReplacedVersion(ReadOnlySpan<byte> rowKey, in RowMetadata after, int oldValueLength)
    {
        // Former is faster to write than History, but a reader must step back through it from a newer version. So it
        // accepts only short rows, and leaves every eighth version to History, which bounds those steps.
        if (_usesFormer && FormerVersions.Accepts(_found.Metadata, after, rowKey.Length + oldValueLength))
        {
            batch.Put(Family.Former, FormerVersions.KeyOf(ref _historyKey, after.Revision, rowKey), _found.Record);
        }
        else
        {
            Supersede(rowKey, _found.Metadata, _found.Record);
        }
    }

    /// <summary>Removes the row that was found last, which must exist.</summary>
    public void Remove(long revision) => Remove(_found.Key, _found.Metadata, _found.Record, revision);

    public IRowIterator Scan(
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        bool descending
    ) => new EntryRowIterator(ViewOfStored(), _pending, Cleared, table, start, end, descending);

    public List<RowId> RowsOfLease(long lease) => _leases.RowsOf(lease);

    public long CountOfLease(long lease) => _leases.CountOf(lease);

    public long KnownCountOfLease(long lease) => _leases.KnownCountOf(lease);

    public void SetListed(long lease, in RowId row, bool listed)
    {
        _isCacheAheadOfStore = true;
        _leases.Set(lease, row, listed);
    }

    /// <summary>Removes the rows of a range one by one, lists them in the changes, and returns their number.</summary>
    public long RemoveRange(
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        long revision,
        ChangeList changes
    )
    {
        var count = 0L;
        using var iterator = new EntryRowIterator(
            ViewOfStored(),
            _pending,
            Cleared,
            table,
            start,
            end,
            descending: false
        );
        for (; iterator.Next(); count++)
        {
            var metadata = iterator.Metadata;
            Invariant.Holds(metadata.Lease == 0, "rows on leases must be removed one by one");
            changes.AddDelete(metadata, table, iterator.Key);
            Remove(iterator.StoredKey, metadata, iterator.Record, revision);
        }

        return count;
    }

    public void RaiseFloor(long revision)
    {
        if (revision > Floor)
        {
            Floor = revision;
            Span<byte> record = stackalloc byte[MetaRecords.FloorLength];
            MetaRecords.WriteFloor(record, revision);
            batch.Put(Family.Meta, MetaRecords.FloorKey, record);
        }
    }

    public void AppendToChangeLog(long revision, ReadOnlySpan<byte> record)
    {
        Span<byte> key = stackalloc byte[8];
        BinaryPrimitives.WriteInt64BigEndian(key, revision);
        batch.Put(Family.Changes, key, record);
        Unindexed += CountedChanges.WeightOf(new ChangeReader(record).Count, record.Length);
        if (record.Length == ChangeList.HeaderLength)
        {
            // A record without changes comes from a jump of the revision number, as after a restore. Raise the format,
            // so that releases which do not know such jumps can't open this store.
            UseNewestFormat();
        }
    }

    /// <summary>Confirms the entry's changes, after it was written.</summary>
    /// <param name="revision">The revision after the entry.</param>
    public void Accept(long revision)
    {
        _isCacheAheadOfStore = false;
        ReportClearedGaps(revision);
        _stored = new StoredState(revision, Cleared);
        database.UsesFormer = _usesFormer;
    }

    /// <summary>Resets the state of the current entry, whether or not it was written.</summary>
    public void Clear()
    {
        _found.Release();
        if (_isCacheAheadOfStore)
        {
            // The entry was not written, so the caches have rows that the store lacks.
            _cache.Clear();
            _leases.ForgetCounts();
            database.Gaps.Clear();
            _isCacheAheadOfStore = false;
        }

        // Return to what the store has. After Accept, that includes this entry.
        Cleared = _stored.Cleared;
        _usesFormer = database.UsesFormer;
        _pending.Clear();
        _fetched.Clear();
        _newRows = null;
        _leases.Clear();
        _deltaCounts.Clear();
        _arena.Reset();
    }

    public void Dispose() => _found.Dispose();

    /// <summary>Takes a view of the rows from before the entry.</summary>
    private ReadView ViewOfStored() =>
        new(
            database,
            new AppliedPosition { Revision = _stored.Revision },
            Math.Min(Floor, _stored.Revision),
            _stored.Cleared
        );

    /// <summary>Spares even the first scan the rows that the written entry has cleared.</summary>
    private void ReportClearedGaps(long newest)
    {
        foreach (var range in Cleared == _stored.Cleared ? [] : Cleared.After(_stored.Revision))
        {
            // The same revision may have written rows into the range. Its bytes are an upper bound for its rows.
            var gap = new RowGap(range.From, range.To, range.Revision, range.Bytes) { Checked = range.Revision - 1 };
            database.Gaps.Add(gap, new GapKind(IsStale: false, IsPast: false), newest);
        }
    }

    private void OnTableChanged(ReadOnlySpan<byte> table, TableSize growth, long revision)
    {
        sizes.Change(table, growth);
        if (CatalogCache.Covers(table))
        {
            database.Catalog.OnChanged(revision);
        }
    }

    private void Remove(ReadOnlySpan<byte> rowKey, in RowMetadata metadata, ReadOnlySpan<byte> record, long revision)
    {
        Invariant.Holds(metadata.Exists, "a row must exist to be removed");
        var size = TableSizes.Of(rowKey, record);

        // The history gets two records in the row's group: a tombstone at this revision, and the removed version. They
        // sort in this order, and RocksDB needs no search for a key that follows the last one.
        PutTombstone(rowKey, revision);
        Supersede(rowKey, metadata, record);
        batch.Delete(Family.Rows, rowKey);
        database.Unflushed.Add(rowKey);
        database.CreditOf(Family.Rows).OnDeleted(rowKey, record.Length);
        OnRemoved(rowKey, size.Bytes, revision, isHidden: false);
    }

    private void OnRemoved(ReadOnlySpan<byte> rowKey, long bytes, long revision, bool isHidden)
    {
        OnTableChanged(RowKey.TableOf(rowKey), new TableSize(Rows: -1, -bytes), revision);
        database.Gaps.OnRemoved(rowKey, revision);
        _leases.OnRowRemoved(rowKey);
        // An empty pending row hides the stored one from the entry's later transactions.
        AddPending(rowKey, new PendingRow { IsHidden = isHidden });
        _isCacheAheadOfStore = true;
        _cache.Remove(rowKey);
    }

    /// <summary>Records in the history that a row was removed.</summary>
    private void PutTombstone(ReadOnlySpan<byte> rowKey, long revision)
    {
        var groupLength = HistoryKey.WriteGroup(ref _historyKey, rowKey);
        Span<byte> tombstone = stackalloc byte[RowRecord.TombstoneLength];
        RowRecord.WriteTombstone(tombstone, revision);
        batch.Put(
            Family.History,
            _historyKey.AsSpan(0, HistoryKey.WriteRevision(_historyKey, groupLength, revision)),
            tombstone
        );
    }

    /// <summary>Moves the current version, if any, unchanged into the history.</summary>
    private void Supersede(ReadOnlySpan<byte> rowKey, in RowMetadata metadata, ReadOnlySpan<byte> record)
    {
        if (!metadata.Exists)
        {
            return;
        }

        var groupLength = HistoryKey.WriteGroup(ref _historyKey, rowKey);
        var length = HistoryKey.WriteRevision(_historyKey, groupLength, metadata.Revision);
        // A large entry is journaled in a file. A version from before this entry is still in RocksDB, so the journal
        // may refer to it instead of copying it.
        if (metadata.Revision <= _stored.Revision)
        {
            batch.PutStoredVersion(_historyKey.AsSpan(0, length), rowKey, record);
        }
        else
        {
            batch.Put(Family.History, _historyKey.AsSpan(0, length), record);
        }
    }

    /// <summary>Makes a row's new state visible to the entry's later transactions, if there are any.</summary>
    private void AddPending(ReadOnlySpan<byte> rowKey, in PendingRow row)
    {
        if (!_isLastTransaction)
        {
            var keyCopy = _arena.Allocate(rowKey.Length);
            rowKey.CopyTo(keyCopy.Span);
            _pending.Set(keyCopy, row);
        }
    }

    /// <summary>
    /// What RocksDB has, without the running entry. <see cref="Accept"/> advances it, and <see cref="Clear"/> returns
    /// to it.
    /// </summary>
    private readonly record struct StoredState(long Revision, ClearedRanges Cleared);
}
