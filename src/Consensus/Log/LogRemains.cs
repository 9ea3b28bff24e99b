using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>An intact record of an entry, and where it is.</summary>
internal readonly record struct FoundRecord(string File, ulong Salt, long Offset, LogRecord Header);

/// <summary>
/// The intact records of a log that may be corrupt. Each record has its own checksum, index and term, so this reads on
/// after corruption, where <see cref="LogRecovery"/> stops. It changes nothing. <see cref="LogRemainsCases"/> has the
/// rules.
/// </summary>
internal sealed class LogRemains
{
    private const int Alignment = 8;

    private readonly Action<FoundRecord>? _found;
    private SyncedUpTo? _end;

    private LogRemains(Action<FoundRecord>? found) => _found = found;

    /// <summary>The last entry that can be read. The pair sorts as Raft compares logs.</summary>
    public (long Term, long Index) Last { get; private set; }

    /// <summary>The index after which the log begins; null if no segment can be read.</summary>
    public long? Base { get; private set; }

    /// <summary>Whether <see cref="Last"/> is the log's end: no corruption follows it.</summary>
    public bool HasEnd => _end is not null;

    /// <param name="found">Gets each intact record, also one that a later record has replaced.</param>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static LogRemains Read(IDisk disk, string folder, Action<FoundRecord>? found = null)
    {
        var remains = new LogRemains(found);
        var paths = LogFolder
            .Segments(disk, folder)
            .ConvertAll(one => Path.Combine(folder, LogFolder.SegmentName(one)));
        var headers = paths.ConvertAll(path => LogFolder.HeaderOf(disk, path));
        for (var at = 0; at < paths.Count; at++)
        {
            var header = headers[at];
            ScannedSegment scanned = default;
            if (header is not null)
            {
                using var file = disk.Open(paths[at], DiskOpen.Read);
                scanned = remains.Scan(file, header.Value, headers.ElementAtOrDefault(at + 1));
            }

            var action = LogRemainsCases.AfterSegment(
                hasHeader: header is not null,
                isEmptyLaterLog: at > 0 && scanned is { StartsLog: true, Last.Index: 0 },
                scanned.EndsInCorruption
            );
            (remains.Last, remains._end) = action switch
            {
                SegmentAction.TakeEnd => (scanned.Last, (SyncedUpTo?)scanned.End),
                SegmentAction.TakeLastAndForgetEnd => (scanned.Last, null),
                SegmentAction.ForgetEnd => (remains.Last, null),
                SegmentAction.Ignore => (remains.Last, remains._end),
                _ => throw Expect.Unhandled(action),
            };
        }

        return remains;
    }

    /// <summary>Whether the log has its end, at or after the place that its <see cref="SyncMarker"/> names.</summary>
    public bool Reaches(SyncedUpTo synced) =>
        _end is { } end && (end.Sequence > synced.Sequence || (end.Salt == synced.Salt && end.End >= synced.End));

    /// <summary>Reports a segment's intact entries, and updates <see cref="Base"/>.</summary>
    private ScannedSegment Scan(IDiskFile file, SegmentHeader header, SegmentHeader? next)
    {
        Base = header.IsReset ? header.BaseIndex : Base ?? header.BaseIndex;
        var sealedAt = next?.PreviousSalt == header.Salt ? next?.PreviousEnd : null;
        var limit = sealedAt ?? file.Length;
        var scan = new SegmentScan(file, header.Salt);
        var last = (header.BaseTerm, header.BaseIndex);
        long offset = SegmentHeader.RecordsBegin;
        var isInCorruption = false;
        var isSyncedLater = () => scan.ClassifyTail(offset) == TailKind.Damaged;
        while (offset < limit)
        {
            var isEntry = scan.TryRead(offset, out var record) && record.Kind <= (byte)LogEntryKind.Configuration;
            var action = LogRemainsCases.AtOffset(isEntry, isInCorruption, sealedAt is not null, isSyncedLater);
            if (action == OffsetAction.Stop)
            {
                break;
            }

            if (action == OffsetAction.TakeEntry)
            {
                _found?.Invoke(new FoundRecord(file.Path, header.Salt, offset, record));
                last = (record.Term, record.Index);
                Base = Math.Min(Base.Value, record.Index - 1);
            }

            isInCorruption = action == OffsetAction.SkipCorruption;
            offset += isInCorruption ? Alignment : record.Size;
        }

        var startsLog = header.Sequence == LogFolder.FirstOfLog(header.Sequence);
        return new(startsLog, last, new SyncedUpTo(header.Sequence, header.Salt, offset), isInCorruption);
    }

    private readonly record struct ScannedSegment(
        bool StartsLog,
        (long Term, long Index) Last,
        SyncedUpTo End,
        bool EndsInCorruption
    );
}
