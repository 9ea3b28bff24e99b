using System.Text;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads rows, history and metadata from one <see cref="ReadView"/>, a snapshot of the store in RocksDB. It owns one
/// reference to the view, which <see cref="Dispose"/> releases. Each read names a revision, from the view's floor (the
/// oldest that is still readable) up to the view's own.
/// </summary>
/// <remarks>
/// This part reads single rows and ranges. The other parts read sizes, the change log, stored outcomes, notes and the
/// progress of subscriptions. <c>Metered</c> and <c>AddBytesRead</c> count bytes against the limits of the caller.
/// </remarks>
internal sealed partial class RowReader(ReadView view) : IRowReader
{
    // The open iterators, which Dispose closes if their callers have not.
    private List<IDisposable>? _iterators;

    // Finds the old versions of single rows. It is created at the first need.
    private HistoryLookup? _history;
    private ScanState? _scans;
    private bool _disposed;

    private ScanState Scans => _scans ??= new();

    public AppliedPosition Position => view.Position;

    public Timelines Timelines => view.Timelines;

    public long OldestRevision => view.Floor;

    public object? CatalogVersion => view.Database.Catalog.VersionAt(view.Position.Revision);

    /// <summary>How many of RocksDB's deletion markers this thread's reads have skipped so far.</summary>
    public long SkippedTombstones => ScannedKeys.Tombstones;

    /// <summary>Reads a row as it stood at a revision; null if there was none.</summary>
    public Row? Get(string table, ReadOnlySpan<byte> key, long revision)
    {
        var row = TakePrefetched(table, key, revision) ?? Find(table, key, revision);
        if (row is null || IsHidden(table, row, revision))
        {
            return null;
        }

        // Single rows of system tables are not charged, because most requests look some up.
        return SystemTables.IsSystem(table) ? row : Metered(row);
    }

    private Row? Find(string table, ReadOnlySpan<byte> key, long revision)
    {
        Check(revision);
        var rowKey = RowKeyOf(table, key, stackalloc byte[RowKey.UsualLength]);
        if (!CatalogCache.Covers(RowKey.TableOf(rowKey)))
        {
            return Find(rowKey, revision);
        }

        if (!view.Database.Catalog.TryGet(rowKey, revision, out var row))
        {
            row = Find(rowKey, revision);
            view.Database.Catalog.Set(rowKey, revision, row);
        }

        return row;
    }

    private Row? Find(ReadOnlySpan<byte> rowKey, long revision)
    {
        var key = RowKey.KeyOf(rowKey);

        // The cache of written rows is shared by all views, and may be ahead of this one. It returns a row only if its
        // newest version is old enough for the revision.
        if (view.Database.WrittenRows.Read(rowKey, revision) is { } cached)
        {
            return cached;
        }

        // Use the current version if it is old enough, and otherwise search the history.
        var current = RowMetadata.None;
        using (var stored = view.Database.Get(Family.Rows, rowKey, view.ReadOptions))
        {
            if (stored.Found)
            {
                var record = RowRecord.Read(stored.Bytes);
                current = record.Metadata;
                if (record.Metadata.Revision <= revision)
                {
                    // A large range delete only marks its range as cleared, and leaves the rows stored for a while.
                    var wasCleared = view.Cleared.RevisionOf(rowKey, stored.Bytes, revision) > 0;
                    return wasCleared ? null : record.ToRow(key);
                }
            }
        }

        // At the view's own revision, a row without a current version does not exist.
        if (revision == view.Position.Revision)
        {
            return null;
        }

        _history ??= new HistoryLookup(view);
        return _history.FindAt(rowKey, current, revision) ? RowRecord.Read(_history.Value).ToRow(key) : null;
    }

    public long RemovedAt(string table, ReadOnlySpan<byte> key, long revision)
    {
        Check(revision);
        var rowKey = RowKeyOf(table, key, stackalloc byte[RowKey.UsualLength]);

        // A row that a large delete has hidden gets its tombstone only when it moves to the history.
        using var stored = view.Database.Get(Family.Rows, rowKey, view.ReadOptions);
        var removedAt = stored.Found ? view.Cleared.RevisionOf(rowKey, stored.Bytes, revision) : 0;
        if (removedAt == 0)
        {
            _history ??= new HistoryLookup(view);
            removedAt = _history.FindTombstone(rowKey, revision);
        }

        // The sweep may or may not have reached an older one, and all nodes must give the same answer.
        return removedAt >= view.Floor ? removedAt : 0;
    }

    public IEnumerable<Row> Range(string table, KeyRange range, long revision, bool descending = false)
    {
        Check(revision);
        return IsEmpty(range)
            ? []
            : Visible(table, Scan(() => Open(table, range, revision, descending), skips: null), revision);
    }

    public IEnumerable<Row> List(string table, KeyRange range, long revision, bool descending, RowPredicate? skips)
    {
        Check(revision);
        return IsEmpty(range) ? [] : Visible(table, Scan(OpenList, skips), revision);

        RowCursor OpenList()
        {
            // A search of a large table would push all else out of the cache, and then its own beginning.
            var isSearch = skips is not null && (descending ? range.Start : range.End).IsEmpty;
            var fillsCache = !isSearch || SizeOf(table).Bytes < view.Database.Options.BlockCacheBytes / 2;
            var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
            return new RowCursor(view, from, to, revision, descending) { SkipsStale = true, FillsCache = fillsCache };
        }
    }

    public long Count(string table, KeyRange range, long revision)
    {
        Check(revision);
        if (IsEmpty(range))
        {
            return 0;
        }

        using var iterator = Open(table, range, revision, descending: false);
        var count = 0L;
        while (iterator.Next())
        {
            count += IsCounted(table, iterator, revision) ? 1 : 0;
        }

        AddBytesRead(count * IRowMeter.BytesPerKey, count);
        return count;
    }

    /// <summary>
    /// Counts up to <paramref name="max"/> rows. If it finds that many, it narrows <paramref name="rest"/> to the keys
    /// after them, for the next call. A lower count means that the range is exhausted.
    /// </summary>
    public long Count(string table, ref KeyRange rest, long revision, int max)
    {
        Check(revision);
        if (IsEmpty(rest))
        {
            return 0;
        }

        using var iterator = Open(table, rest, revision, descending: false);
        var count = 0;
        while (count < max && iterator.Next())
        {
            count += IsCounted(table, iterator, revision) ? 1 : 0;
        }

        if (count == max)
        {
            // The first key after the last one that was counted.
            rest = rest with
            {
                Start = (byte[])[.. iterator.Key, 0],
            };
        }

        AddBytesRead(count * IRowMeter.BytesPerKey, count);
        return count;
    }

    public IEnumerable<RowName> RowsOfLease(long lease)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        return ScanLease(lease);
    }

    public void Dispose()
    {
        if (_disposed)
        {
            return;
        }

        _disposed = true;
        ChargeBytesRead();
        _history?.Dispose();
        // Release the RocksDB memory of iterators that callers abandoned.
        _iterators?.ForEach(static iterator => iterator.Dispose());
        view.Leave();
    }

    // The stored key is a prefix for the table, followed by the row's key. Only a long key needs the heap.
    private static Span<byte> RowKeyOf(string table, ReadOnlySpan<byte> key, Span<byte> buffer)
    {
        var rowKey = key.Length <= FieldLimits.MaximumKeyLength ? buffer : new byte[buffer.Length + key.Length];
        var prefix = RowKey.WritePrefix(rowKey, table);
        key.CopyTo(rowKey[prefix..]);
        return rowKey[..(prefix + key.Length)];
    }

    // An empty End means that the range has no upper bound.
    private static bool IsEmpty(KeyRange range) =>
        !range.End.IsEmpty && range.Start.Span.SequenceCompareTo(range.End.Span) >= 0;

    private IEnumerable<Row> Scan(Func<RowCursor> open, RowPredicate? skips)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var iterator = open();
        (_iterators ??= []).Add(iterator);
        try
        {
            while (iterator.Next())
            {
                var key = iterator.Key;
                var record = iterator.Record;
                AddBytesRead(key.Length + record.Value.Length);
                if (skips?.Invoke(key, record.Value) != true)
                {
                    yield return record.ToRow(key);
                }
            }
        }
        finally
        {
            _iterators.Remove(iterator);
            iterator.Dispose();
        }
    }

    private IEnumerable<RowName> ScanLease(long lease)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        var cursor = OpenLease(lease);
        (_iterators ??= []).Add(cursor);
        try
        {
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                AddBytesRead(cursor.Key.Length);
                var rowKey = LeaseIndex.RowKeyOf(cursor.Key);
                if (!view.Cleared.HidesListed(cursor.Key, view.Database, view))
                {
                    yield return new RowName(Names.Of(RowKey.TableOf(rowKey)), RowKey.KeyOf(rowKey).ToArray());
                }
            }
        }
        finally
        {
            _iterators.Remove(cursor);
            cursor.Dispose();
        }
    }

    private Cursor OpenLease(long lease)
    {
        Span<byte> from = stackalloc byte[LeaseIndex.LeaseLength];
        Span<byte> to = stackalloc byte[LeaseIndex.LeaseLength];
        LeaseIndex.WritePrefix(from, lease);
        LeaseIndex.WritePrefix(to, lease + 1);
        return view.OpenCursor(Family.LeaseRows, from, to);
    }

    private RowCursor Open(string table, KeyRange range, long revision, bool descending)
    {
        var (from, to) = RowKey.Range(Encoding.UTF8.GetBytes(table), range);
        return new RowCursor(view, from, to, revision, descending);
    }

    /// <summary>Throws unless the reader is open and its view has the revision.</summary>
    private void Check(long revision)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Expect.That(revision <= view.Position.Revision, "the revision to read must not be newer than the read view");
        Expect.That(revision >= view.Floor, "the revision to read must not have been compacted");
    }

    /// <summary>Each request allocates a reader, and few need this.</summary>
    private sealed class ScanState
    {
        // Each cursor is on the first key at or after the one that was last sought.
        public (Cursor? Cursor, byte[] Sought, bool IsValid) Outcomes;
        public (Cursor? Cursor, byte[] Sought, bool IsValid) Receipts;

        public (long Revision, ClearedRanges Ranges) Logged { get; set; } = (0, ClearedRanges.None);

        public Prefetched? Batch { get; set; }

        public long ExpiredBy { get; set; }

        /// <summary>The table of each index, by the table of its entries.</summary>
        public Dictionary<string, string>? IndexedTables { get; set; }
    }
}
