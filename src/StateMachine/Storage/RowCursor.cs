using static RaftCluster.StateMachine.Storage.RowGap;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over the rows of a range at a revision, for readers and for applying. It jumps over the known
/// <see cref="RowGaps"/>, and reports those that it meets, so that only the first scan pays for removed rows.
/// </summary>
/// <param name="from">The first row key.</param>
/// <param name="to">The exclusive end, as a row key.</param>
internal sealed class RowCursor(ReadView view, byte[] from, byte[] to, long revision, bool descending) : IDisposable
{
    // Opening a part counts as steps too, so that neighbouring gaps merge.
    private const int PartsPerGap = 3;

    // A long scan reports only large gaps, because its small ones would displace those that matter to short scans.
    private const int RowsPerGapStep = 8;

    // Further on in a scan, tombstones between the rows soon pay for a cleanup.
    private const int MaxSparseRows = 1024;

    private readonly int _minGapSteps = view.Database.Options.MinGapSteps;

    // Each part gets an iterator of its own, because only a bound keeps RocksDB from walking on through removed rows.
    // A part whose keys are known has lookups instead.
    private List<(byte[] From, byte[] To)>? _parts;
    private RangeIterator? _part;
    private RowLookups? _lookups;
    private SparseRows? _sparse;
    private int _opened;
    private ChangedKeys? _changedKeys;

    // A gap that this scan finds may contain those that it has jumped over.
    private bool _hasSkippedStale;
    private long _largestSkipped;

    private byte[] _lastKey = [];
    private long _rows;
    private long _stepsOfEarlierParts;
    private bool _hasEnded;
    private bool _disposed;

    /// <summary>Whether it may leave out stale index entries. Which of them are known differs between nodes.</summary>
    public bool SkipsStale { get; init; }

    /// <summary>Whether the blocks that it reads stay in RocksDB's cache.</summary>
    public bool FillsCache { get; init; } = true;

    /// <summary>Ranges to leave out although the view has their rows: those that the running entry clears.</summary>
    public ClearedRange[] Hidden { get; init; } = [];

    /// <summary>The row's key with its table. Like the other properties, it is valid until the next move.</summary>
    public ReadOnlySpan<byte> StoredKey => _part is null ? _lookups!.StoredKey : _part.StoredKey;

    public ReadOnlySpan<byte> Key => RowKey.KeyOf(StoredKey);

    public ReadOnlySpan<byte> StoredRecord => _part is null ? _lookups!.StoredRecord : _part.StoredRecord;

    public RowRecord Record => RowRecord.Read(StoredRecord);

    private bool IsPast => revision < view.Position.Revision;

    private bool MayReportSparseRows => !IsPast && Hidden.Length == 0 && _rows <= MaxSparseRows;

    private long OtherSteps => _stepsOfEarlierParts + (_part?.SkippedRows ?? _lookups?.WastedSteps ?? 0);

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (_hasEnded)
        {
            return false;
        }

        _parts ??= FindParts();
        var left = _opened == 0 ? [] : Remember(StoredKey);

        // RocksDB counts for each thread, and the caller may change threads between two moves.
        var (tombstonesBefore, otherStepsBefore, openedBefore) = (ScannedKeys.Tombstones, OtherSteps, _opened);
        _hasEnded = !NextInPart() && !OpenNextPart(_parts);
        var tombstones = ScannedKeys.Tombstones - tombstonesBefore;
        var steps = tombstones + OtherSteps - otherStepsBefore;
        var isGap = steps >= Math.Max(_minGapSteps, _rows++ / RowsPerGapStep) && Hidden.Length == 0;
        if (isGap || tombstones > 0 || _sparse is not null)
        {
            var reached = _hasEnded ? [] : StoredKey;
            var below = descending ? reached : left;
            var above = descending ? left : reached;
            ReportTombstones(below, above, tombstones);

            // Sparse rows don't span a known gap, which would be lost with their keys if inserts displace those.
            if (_sparse is not null && (isGap || _opened > openedBefore || !_sparse.TryAdd(reached, tombstones)))
            {
                ReportSparseRows();
            }

            if (isGap)
            {
                ReportGap(below, above, steps, rows: []);
            }
            else if (_sparse is null && tombstones >= GapKeys.StepsPerLookup && MayReportSparseRows)
            {
                var sparse = new SparseRows(left.ToArray());
                _sparse = sparse.TryAdd(reached, tombstones) ? sparse : null;
            }
        }

        return !_hasEnded;
    }

    /// <summary>Closes this cursor, and returns one that begins at a row key further on in its direction.</summary>
    public RowCursor ReopenAt(byte[] rowKey)
    {
        Dispose();
        var (start, end) = descending ? (from, (byte[])[.. rowKey, 0]) : (rowKey, to);
        return new RowCursor(view, start, end, revision, descending) { FillsCache = FillsCache };
    }

    public void Dispose()
    {
        _disposed = true;
        ReportSparseRows();
        ClosePart();
    }

    private bool NextInPart() => _part?.Next() ?? _lookups?.Next() ?? false;

    private void ClosePart()
    {
        _part?.Dispose();
        _lookups?.Dispose();
    }

    private ReadOnlySpan<byte> Remember(ReadOnlySpan<byte> rowKey)
    {
        RowKey.EnsureCapacity(ref _lastKey, rowKey.Length);
        rowKey.CopyTo(_lastKey);
        return _lastKey.AsSpan(0, rowKey.Length);
    }

    private void ReportTombstones(ReadOnlySpan<byte> below, ReadOnlySpan<byte> above, long count)
    {
        // At an old revision they may be the history's. The inner cursor at the newest revision reports the others.
        if (!IsPast && count > 0)
        {
            view.Database.CreditOf(Family.Rows)
                .OnSkipped(count, below.IsEmpty ? from : below, above.IsEmpty ? to : above);
        }
    }

    private void ReportSparseRows()
    {
        if (_sparse is { Keys: [.. var rows, var last] } sparse && sparse.Tombstones >= _minGapSteps)
        {
            ReportGap(descending ? last : sparse.Before, descending ? sparse.Before : last, sparse.Tombstones, rows);
        }

        _sparse = null;
    }

    /// <summary>Reports the range between two rows. An empty key stands for the scan's bound.</summary>
    /// <param name="rows">The keys of all rows between the two.</param>
    private void ReportGap(ReadOnlySpan<byte> below, ReadOnlySpan<byte> above, long steps, List<byte[]> rows)
    {
        var start = below.IsEmpty ? from : [.. below, 0];
        var gap = new RowGap(start, above.IsEmpty ? to : above.ToArray(), revision, steps + _largestSkipped);
        foreach (var row in rows)
        {
            gap.Fill(row, revision);
        }

        view.Database.Gaps.Add(gap, new GapKind(_hasSkippedStale, IsPast), view.Position.Revision);
    }

    /// <summary>The parts of the range that may have rows, in key order.</summary>
    private List<(byte[] From, byte[] To)> FindParts()
    {
        var skipped = view.Database.Gaps.Find(view, from, to, revision, SkipsStale) ?? [];
        foreach (var cleared in Hidden)
        {
            skipped.Add(new SkippedRange(cleared.From, cleared.To));
        }

        skipped.Sort(static (one, other) => one.From.AsSpan().SequenceCompareTo(other.From));
        List<(byte[], byte[])> parts = new(skipped.Count + 1);
        var start = from;
        foreach (var range in skipped)
        {
            // An empty range ends a part too, so that a gap's filled part does not join its neighbours.
            if (IsBefore(start, range.To) && IsBefore(range.From, to))
            {
                AddPartUpTo(range.From);
                start = range.To;
            }

            _hasSkippedStale |= range.IsStale;
            _largestSkipped = Math.Max(_largestSkipped, range.Steps);
        }

        AddPartUpTo(to);
        if (IsPast && parts.Count > 0)
        {
            var skipsStale = SkipsStale && SystemTables.HasEntries(RowKey.TableOf(from));
            _changedKeys = ChangedRows.TryFindKeys(view, from, to, revision, skipsStale);
            _hasSkippedStale |= skipsStale && _changedKeys is not null;
        }

        return parts;

        void AddPartUpTo(byte[] end)
        {
            if (IsBefore(start, end))
            {
                parts.Add((start, end));
            }
        }
    }

    private bool OpenNextPart(List<(byte[] From, byte[] To)> parts)
    {
        while (_opened < parts.Count)
        {
            var (start, end) = parts[descending ? parts.Count - 1 - _opened : _opened];
            _opened++;
            _stepsOfEarlierParts = OtherSteps + (_minGapSteps / PartsPerGap) + 1;
            ClosePart();
            var keys = IsPast || _largestSkipped == 0 ? null : KnownKeysOf(start, end);
            var removed = IsPast ? OpenRemovedRows(start, end) : null;
            _lookups = keys is null ? null : new RowLookups(view, keys, descending);
            _part = keys is null
                ? new RangeIterator(view, start, end, revision, descending, removed, FillsCache)
                : null;
            if (NextInPart())
            {
                return true;
            }
        }

        return false;
    }

    // Between two gaps there is often just the key of the row that ended both.
    private List<byte[]>? KnownKeysOf(byte[] start, byte[] end) =>
        end is [.., 0] && end.AsSpan(..^1).SequenceEqual(start)
            ? [start]
            : view.Database.Gaps.KeysBetween(start, end, revision, withStale: _hasSkippedStale);

    // Finding the changed rows in the change log is cheaper than scanning the history, if there are few.
    private IPastRows OpenRemovedRows(byte[] start, byte[] end) =>
        _changedKeys is null
            ? new HistoryIterator(view, start, end, revision, descending)
            : new ChangedRows(view, _changedKeys, start, end, descending);
}
