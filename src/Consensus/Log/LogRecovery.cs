using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// Reads all segments at startup, in order, and checks each record against its checksums and against the index and term
/// before it. Only the last segment may end in unreadable data, because only it was being written.
/// </summary>
internal sealed class LogRecovery
{
    private readonly IDisk _disk;
    private readonly string _folder;

    private LogRecovery(IDisk disk, string folder)
    {
        _disk = disk;
        _folder = folder;
    }

    public LogIndex Index { get; } = new();

    public TermIndex Terms { get; private set; } = new(floor: 0, floorTerm: 0);

    /// <summary>The entries that change the members, including those that were replaced later.</summary>
    public List<(long Index, long Term)> Configurations { get; } = [];

    /// <summary>The segments before the last reset of the log, oldest first. They are to be removed.</summary>
    public IReadOnlyList<Segment> Void { get; private set; } = [];

    /// <summary>Where the last segment's good records end.</summary>
    public long End { get; private set; }

    /// <summary>
    /// The last segment is known to be on disk up to this offset. The rest may be in the page cache only.
    /// </summary>
    public long SyncedEnd { get; private set; }

    /// <summary>
    /// Whether a torn write left bytes after <see cref="End"/>. They must never be read as records, so the segment
    /// can't be appended to.
    /// </summary>
    public bool IsTailTorn { get; private set; }

    /// <summary>Reads the log in <paramref name="folder"/>.</summary>
    /// <exception cref="LogDamageException">Something is not as it was written.</exception>
    /// <exception cref="DiskException">The disk failed.</exception>
    public static LogRecovery Run(IDisk disk, string folder, long firstSequence)
    {
        var recovery = new LogRecovery(disk, folder);
        var segments = recovery.OpenAll(firstSequence);
        // A segment with IsReset restarted the log after a snapshot, so the earlier ones are no longer part of it.
        var begin = Math.Max(0, segments.FindLastIndex(segment => segment.Header.IsReset));
        recovery.Void = segments[..begin];
        for (var i = begin; i < segments.Count; i++)
        {
            recovery.Replay(segments[i], segments.ElementAtOrDefault(i + 1));
        }

        return recovery;
    }

    private List<Segment> OpenAll(long firstSequence)
    {
        var sequences = LogFolder.SegmentsOfNewestLog(_disk, _folder).FindAll(sequence => sequence >= firstSequence);
        var segments = new List<Segment>(sequences.Count);
        foreach (var sequence in sequences)
        {
            var path = Path.Combine(_folder, LogFolder.SegmentName(sequence));
            var file = _disk.Open(path, sequence == sequences[^1] ? DiskOpen.ReadWrite : DiskOpen.Read);
            var segment = new Segment(file, ReadHeader(file), file.Length);
            Require(
                segment.Header.Sequence == sequence,
                file,
                offset: 0,
                $"its header belongs to segment {segment.Header.Sequence:x16}"
            );
            if (segments.Count > 0)
            {
                var previous = segments[^1];
                Require(previous.Header.Sequence == sequence - 1, file, offset: 0, "the segment before it is missing");

                // The salt is a segment's random id, and each header names that of the segment before it.
                Require(
                    previous.Salt == segment.Header.PreviousSalt,
                    file,
                    offset: 0,
                    "it does not continue the segment before it"
                );
            }

            segments.Add(segment);
        }

        return segments;
    }

    private static SegmentHeader ReadHeader(IDiskFile file)
    {
        Span<byte> bytes = stackalloc byte[SegmentHeader.Bytes];
        var read = file.Read(0, bytes);
        var error = SegmentHeader.TryRead(bytes[..read], out var header);
        if (error is not null && SegmentHeader.NewerVersion(bytes[..read]) is { } newer)
        {
            throw new NewerFormatException(file.Path, 0, $"format version {newer}");
        }

        Require(error is null, file, offset: 0, error ?? "");
        return header;
    }

    // Adds one segment's entries to the index. The next segment is null for the last one.
    private void Replay(Segment segment, Segment? next)
    {
        if (Index.Segments.Count == 0)
        {
            Terms = new TermIndex(segment.Header.BaseIndex, segment.Header.BaseTerm);
        }

        Index.Add(segment);
        Require(
            segment.Header.BaseIndex == Terms.Last && segment.Header.BaseTerm == Terms.LastTerm,
            segment.File,
            offset: 0,
            $"it continues after index {segment.Header.BaseIndex} of term {segment.Header.BaseTerm}, but the log "
                + $"before it ends at {Terms.Last} of term {Terms.LastTerm}"
        );

        var scan = new SegmentScan(segment.File, segment.Salt);
        var limit = next?.Header.PreviousEnd ?? long.MaxValue;
        var (end, syncedEnd, endsWithMark) = ReplayRecords(segment, scan, limit);
        if (next is not null)
        {
            // This segment was complete before the next one was started, so every record must be readable.
            Require(end == limit, segment.File, end, "an unreadable record", Terms.Last + 1);
        }
        else
        {
            // The bytes after the last record are zeros, the remains of a write that a crash has torn, or damage.
            var tail = scan.ClassifyTail(endsWithMark ? end + LogRecord.HeaderBytes : end);
            Require(
                tail != TailKind.Damaged,
                segment.File,
                end,
                "an unreadable record that had been synced to disk, followed by later records",
                Terms.Last + 1
            );
            End = end;
            SyncedEnd = syncedEnd;
            IsTailTorn = tail == TailKind.Torn;
        }

        segment.End = end;
    }

    /// <summary>
    /// Adds a segment's entries, up to the offset <paramref name="limit"/>, unreadable bytes, or a sync mark: a record
    /// without an entry, which says that everything before it is on disk.
    /// </summary>
    /// <returns>
    /// Where the entries end; how far the segment was synced when its last record was written; and whether a mark
    /// follows the entries. The next entry overwrites a mark, so the end is before it.
    /// </returns>
    private (long End, long SyncedEnd, bool EndsWithMark) ReplayRecords(Segment segment, SegmentScan scan, long limit)
    {
        var offset = (long)SegmentHeader.RecordsBegin;
        var syncedEnd = (long)SegmentHeader.RecordsBegin;
        while (offset < limit && scan.TryRead(offset, out var record))
        {
            syncedEnd = record.Synced;
            if (record.Kind == LogRecord.Mark)
            {
                return (offset, syncedEnd, EndsWithMark: true);
            }

            AddRecord(segment, offset, record);
            offset += record.Size;
        }

        return (offset, syncedEnd, EndsWithMark: false);
    }

    private void AddRecord(Segment segment, long offset, in LogRecord record)
    {
        // Configuration is the highest kind that this version knows.
        if (record.Kind > (byte)LogEntryKind.Configuration)
        {
            throw new NewerFormatException(
                segment.File.Path,
                offset,
                $"a record of kind {record.Kind} at index {record.Index}"
            );
        }

        Require(
            record.Index >= 1
                && record.Index <= Terms.Last + 1
                && record.Term >= 1
                && record.Term >= record.PreviousTerm,
            segment.File,
            offset,
            $"a record with index {record.Index} and term {record.Term} after index {Terms.Last}",
            record.Index
        );
        if (record.Index <= Terms.Floor)
        {
            // The floor is the index before the log's first entry. This record replaced an entry of a segment that has
            // since been compacted away. All entries before it are gone too, so the log starts with this record.
            Terms = new TermIndex(record.Index - 1, record.PreviousTerm);
        }
        else
        {
            Require(
                Terms.TermAt(record.Index - 1) == record.PreviousTerm,
                segment.File,
                offset,
                $"a record that follows term {record.PreviousTerm} where the log has term "
                    + $"{Terms.TermAt(record.Index - 1)}",
                record.Index
            );
            // A record with the index of an earlier one replaces that entry and all after it, as when a new leader
            // overwrites a follower's log.
            Terms.TruncateFrom(record.Index);
        }

        Terms.Add(record.Term);
        Index.Put(record.Index, segment, (uint)offset);
        if (record.Kind == (byte)LogEntryKind.Configuration)
        {
            Configurations.Add((record.Index, record.Term));
        }
    }

    private static void Require(bool condition, IDiskFile file, long offset, string error, long? index = null)
    {
        if (!condition)
        {
            throw new LogDamageException(file.Path, offset, index, error);
        }
    }
}
