using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>An intact record of an entry, and where it is.</summary>
internal readonly record struct FoundRecord(string File, ulong Salt, long Offset, LogRecord Header);

/// <summary>
/// The intact records of a log that may be damaged. Each record has its own checksum, index and term, so this reads on
/// behind damage, where <see cref="LogRecovery"/> stops. It changes nothing.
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

    /// <summary>Whether <see cref="Last"/> is the log's end: no damage follows it.</summary>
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
            var before = (remains.Last, remains._end);
            remains._end = null;
            if (headers[at] is { } header)
            {
                using var file = disk.Open(paths[at], DiskOpen.Read);
                var next = headers.ElementAtOrDefault(at + 1);
                remains.ReadSegment(file, header, next?.PreviousSalt == header.Salt ? next?.PreviousEnd : null);

                // The empty log of a node that waits for a rebuild says nothing of the segments that were put back.
                if (at > 0 && header.Sequence == LogFolder.FirstOfLog(header.Sequence) && remains.Last.Index == 0)
                {
                    (remains.Last, remains._end) = before;
                }
            }
        }

        return remains;
    }

    /// <summary>Whether the log has its end, at or after the place that its <see cref="SyncMarker"/> names.</summary>
    public bool Reaches(SyncedUpTo synced) =>
        _end is { } end && (end.Sequence > synced.Sequence || (end.Salt == synced.Salt && end.End >= synced.End));

    private void ReadSegment(IDiskFile file, SegmentHeader header, long? sealedAt)
    {
        Base = header.IsReset ? header.BaseIndex : Base ?? header.BaseIndex;
        Last = (header.BaseTerm, header.BaseIndex);
        var scan = new SegmentScan(file, header.Salt);
        var (offset, limit, isInDamage) = ((long)SegmentHeader.RecordsBegin, sealedAt ?? file.Length, false);
        while (offset < limit)
        {
            if (scan.TryRead(offset, out var record) && record.Kind <= (byte)LogEntryKind.Configuration)
            {
                _found?.Invoke(new FoundRecord(file.Path, header.Salt, offset, record));
                (Last, isInDamage) = ((record.Term, record.Index), false);
                Base = Math.Min(Base.Value, record.Index - 1);
                offset += record.Size;
            }
            else if (isInDamage || sealedAt is not null || scan.ClassifyTail(offset) == TailKind.Damaged)
            {
                isInDamage = true;
                offset += Alignment;
            }
            else
            {
                break;
            }
        }

        _end = isInDamage ? null : new SyncedUpTo(header.Sequence, header.Salt, offset);
    }
}
