using System.Diagnostics;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>Where an entry was written.</summary>
internal readonly record struct Location(Segment Segment, uint Offset);

/// <summary>
/// Appends records to the active segment, and starts a new segment when it is full. Used by one thread at a time.
/// </summary>
internal sealed class SegmentWriter
{
    private const int BufferBytes = 1 << 20;

    /// <summary>
    /// If the average sync has fewer bytes than this, the next segment is filled with zeros in advance. That saves the
    /// file system a journal commit in each small sync, but doubles the bytes written, which would slow bulk writes.
    /// </summary>
    private const int SmallSync = 64 << 10;

    private readonly SegmentFactory _factory;
    private byte[] _buffer = [];
    private int _buffered;
    private readonly Action<TimeSpan, long>? _onSynced;
    private readonly SyncMarker? _syncMarker;
    private Segment _active;

    // Offsets in the active segment: where its records end, including the buffered ones, and how far they are synced.
    private long _end;
    private long _synced;
    private long _lastIndex;
    private long _lastTerm;

    // Where this writer started in the active segment, and its syncs since. They give the average size of a sync.
    private long _startOffset;
    private long _syncs;

    // The bytes written since the last call of Sync.
    private long _unreportedBytes;

    /// <param name="active">The segment to continue in.</param>
    /// <param name="end">Where its records end; everything before is on the disk.</param>
    /// <param name="options">
    /// Supplies the callback for the duration and size of each sync, and the file that records how far the log is
    /// synced.
    /// </param>
    public SegmentWriter(
        SegmentFactory factory,
        Segment active,
        long end,
        long lastIndex,
        long lastTerm,
        SegmentedLogOptions options
    )
    {
        _factory = factory;
        _active = active;
        _end = end;
        _synced = end;
        _startOffset = end;
        _lastIndex = lastIndex;
        _lastTerm = lastTerm;
        _onSynced = options.Synced;
        _syncMarker = options.SyncMarker;
    }

    public SyncTimes Times { get; } = new();

    /// <summary>Buffers a record. It is on disk after the next <see cref="Sync"/>.</summary>
    public Location Add(in LogEntry entry, long previousTerm)
    {
        var size = LogRecord.SizeOf(entry.Payload.Length);
        if (_end + size + LogRecord.HeaderBytes > _active.Size)
        {
            Roll(size + LogRecord.HeaderBytes); // Leave space for the mark after it (see Mark).
        }

        if (_buffered + size > _buffer.Length)
        {
            Flush();
            if (size > _buffer.Length)
            {
                var usual = (int)Math.Min(BufferBytes, _active.Size);
                _buffer = GC.AllocateUninitializedArray<byte>(Math.Max(size, usual));
            }
        }

        var record = new LogRecord(
            entry.Payload.Length,
            (uint)_synced,
            (byte)entry.Kind,
            entry.Index,
            entry.Term,
            previousTerm
        );
        record.Write(_buffer.AsSpan(_buffered, size), entry.Payload.Span, _active.Salt, _end);
        var location = new Location(_active, (uint)_end);
        _buffered += size;
        _end += size;
        _lastIndex = entry.Index;
        _lastTerm = entry.Term;
        return location;
    }

    public void Sync()
    {
        var started = Stopwatch.GetTimestamp();
        Flush();
        var took = SyncFile(started);
        _onSynced?.Invoke(took, _unreportedBytes);
        if (_unreportedBytes > 0)
        {
            _syncMarker?.Write(_active, _end);
        }

        _unreportedBytes = 0;
        _synced = _active.End = _end;
        _syncs++;

        // The segment is half full, so have the next one's file prepared in the background.
        if (_end > _active.Size / 2)
        {
            _factory.PrepareAhead(zeroed: (_end - _startOffset) / _syncs < SmallSync);
        }

        if (_buffer.Length > BufferBytes)
        {
            _buffer = []; // Release the buffer of a rare, very large record.
        }
    }

    /// <summary>
    /// Writes a mark after the last record to say that it was synced. The mark is not synced itself, and the next
    /// record overwrites it. If recovery finds it, an unreadable last batch is known to be damaged, not torn.
    /// </summary>
    public void Mark()
    {
        Span<byte> mark = stackalloc byte[LogRecord.HeaderBytes];
        new LogRecord(Length: 0, (uint)_synced, LogRecord.Mark, _lastIndex, _lastTerm, _lastTerm).Write(
            mark,
            [],
            _active.Salt,
            _end
        );
        _active.File.Write(_end, mark);
    }

    /// <summary>
    /// Durably starts a segment that resets the log, to continue after <paramref name="index"/>. All that was written
    /// before is void.
    /// </summary>
    /// <returns>The segment.</returns>
    public Segment Reset(long index, long term)
    {
        _active = _factory.Create(_active, index, term, _end, recordBytes: 0, isReset: true);
        _end = _synced = _startOffset = SegmentHeader.RecordsBegin;
        _syncs = 0;
        _lastIndex = index;
        _lastTerm = term;
        return _active;
    }

    /// <summary>Writes the mark and syncs it. The metrics leave that out, because no write waits for it.</summary>
    public void Probe()
    {
        var started = Stopwatch.GetTimestamp();
        Mark();
        _ = SyncFile(started);
    }

    private TimeSpan SyncFile(long writeStartedAt)
    {
#if CHAOS
        try
        {
            _active.File.Sync();
        }
        catch (Disk.DiskException) when (StateMachine.Mutant.Is(StateMachine.Mutant.ServeAfterDiskError))
        {
            // The mutant ignores the error.
        }
#else
        _active.File.Sync();
#endif
        var took = Stopwatch.GetElapsedTime(writeStartedAt);
        Times.Add(took);
        return took;
    }

    /// <summary>Syncs the full segment, and continues in a new one with space for at least so many bytes.</summary>
    public Segment Roll(int size)
    {
        Flush();
        _active.File.Sync();
        _active.End = _end;
        _active = _factory.Create(_active, _lastIndex, _lastTerm, _end, size);
        _end = _synced = _startOffset = SegmentHeader.RecordsBegin;
        _syncs = 0;
        return _active;
    }

    /// <summary>Writes the buffered records to the file, without syncing it.</summary>
    private void Flush()
    {
        if (_buffered > 0)
        {
            _active.File.Write(_end - _buffered, _buffer.AsSpan(0, _buffered));
            _unreportedBytes += _buffered;
            _buffered = 0;
        }
    }
}
