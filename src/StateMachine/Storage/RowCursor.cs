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

    private readonly int _minGapSteps = view.Database.Options.MinGapSteps;

    // Each part gets an iterator of its own, because only a bound keeps RocksDB from walking on through removed rows.
    private List<(byte[] From, byte[] To)>? _parts;
    private RangeIterator? _part;
    private int _opened;
    private List<FirstChange>? _changedKeys;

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
    public ReadOnlySpan<byte> StoredKey => _part!.StoredKey;

    public ReadOnlySpan<byte> Key => RowKey.KeyOf(StoredKey);

    public ReadOnlySpan<byte> StoredRecord => _part!.StoredRecord;

    public RowRecord Record => RowRecord.Read(StoredRecord);

    private bool IsPast => revision < view.Position.Revision;

    private long OtherSteps => _stepsOfEarlierParts + (_part?.SkippedRows ?? 0);

    /// <summary>Moves to the next row; false after the last.</summary>
    public bool Next()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (_hasEnded)
        {
            return false;
        }

        _parts ??= FindParts();
        var left = _part is null ? [] : Remember(StoredKey);

        // RocksDB counts for each thread, and the caller may change threads between two moves.
        var (tombstonesBefore, otherStepsBefore) = (ScannedKeys.Tombstones, OtherSteps);
        _hasEnded = _part?.Next() != true && !OpenNextPart(_parts);
        var tombstones = ScannedKeys.Tombstones - tombstonesBefore;
        var steps = tombstones + OtherSteps - otherStepsBefore;
        var isGap = steps >= Math.Max(_minGapSteps, _rows++ / RowsPerGapStep) && Hidden.Length == 0;
        if (isGap || tombstones > 0)
        {
            var reached = _hasEnded ? [] : StoredKey;
            var below = descending ? reached : left;
            var above = descending ? left : reached;
            ReportTombstones(below, above, tombstones);
            if (isGap)
            {
                ReportGap(below, above, steps);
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
        _part?.Dispose();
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
        if (!IsPast)
        {
            view.Database.CreditOf(Family.Rows)
                .OnSkipped(count, below.IsEmpty ? from : below, above.IsEmpty ? to : above);
        }
    }

    /// <summary>Reports the range between two rows. An empty key stands for the scan's bound.</summary>
    private void ReportGap(ReadOnlySpan<byte> below, ReadOnlySpan<byte> above, long steps)
    {
        var start = below.IsEmpty ? from : [.. below, 0];
        var gap = new RowGap(start, above.IsEmpty ? to : above.ToArray(), revision, steps + _largestSkipped);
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
            if (IsBefore(range.From, range.To) && IsBefore(start, range.To) && IsBefore(range.From, to))
            {
                AddPartUpTo(range.From);
                start = range.To;
                _hasSkippedStale |= range.IsStale;
                _largestSkipped = Math.Max(_largestSkipped, range.Steps);
            }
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
            _stepsOfEarlierParts += (_part?.SkippedRows ?? 0) + (_minGapSteps / PartsPerGap) + 1;
            _part?.Dispose();
            var removed = IsPast ? OpenRemovedRows(start, end) : null;
            _part = new RangeIterator(view, start, end, revision, descending, removed, FillsCache);
            if (_part.Next())
            {
                return true;
            }
        }

        return false;
    }

    // Finding the changed rows in the change log is cheaper than scanning the history, if there are few.
    private IPastRows OpenRemovedRows(byte[] start, byte[] end) =>
        _changedKeys is null
            ? new HistoryIterator(view, start, end, revision, descending)
            : new ChangedRows(view, _changedKeys, start, end, descending);
}
