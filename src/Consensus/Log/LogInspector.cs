using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>One thing found in a log's folder.</summary>
/// <param name="Offset">Where in it, in bytes.</param>
public abstract record LogFinding(string File, long Offset)
{
    /// <summary>A segment begins.</summary>
    /// <param name="BaseIndex">The log's last index when the segment began.</param>
    /// <param name="IsReset">
    /// Whether the log was reset here after a snapshot, which makes all earlier segments void.
    /// </param>
    public sealed record SegmentBegins(string File, long Sequence, long BaseIndex, long BaseTerm, bool IsReset)
        : LogFinding(File, 0);

    /// <summary>
    /// A segment that is void because the log was reset in a later one. The next start removes it, whatever it
    /// contains.
    /// </summary>
    /// <param name="Since">The file in which the log was reset.</param>
    public sealed record Void(string File, string Since) : LogFinding(File, 0);

    /// <summary>An intact record.</summary>
    /// <param name="Entry">The entry, which replaces all entries at and after its index.</param>
    /// <param name="PreviousTerm">The term of the entry before it.</param>
    /// <param name="Synced">
    /// Everything in this file before this offset was on the disk when the record was written.
    /// </param>
    public sealed record Written(string File, long Offset, LogEntry Entry, long PreviousTerm, long Synced)
        : LogFinding(File, Offset);

    /// <summary>A marker that says that everything before it was synced.</summary>
    public sealed record Marked(string File, long Offset) : LogFinding(File, Offset);

    /// <summary>What a crash left of a batch that was never reported as synced.</summary>
    public sealed record Torn(string File, long Offset) : LogFinding(File, Offset);

    /// <summary>Damaged data. The rest of the file is not read.</summary>
    public sealed record Damaged(string File, long Offset, string What) : LogFinding(File, Offset);
}

/// <summary>
/// Reads a log's folder record by record, in the order of writing, and changes nothing: for tools, while no node uses
/// the folder.
/// </summary>
public static class LogInspector
{
    /// <summary>Everything in <paramref name="folder"/>'s segments.</summary>
    /// <exception cref="IOException">The folder or a file can't be read.</exception>
    public static IEnumerable<LogFinding> Read(string folder) => Read(folder, LocalDisk.Instance);

    internal static IEnumerable<LogFinding> Read(string folder, IDisk disk)
    {
        var segments = LogFolder.SegmentsOfNewestLog(disk, folder);
        // The segments before the last reset of the log are void. Without a reset this is 0, so none is.
        var resetSequence = segments.LastOrDefault(sequence => IsReset(disk, folder, sequence));

        // Each segment's end is recorded in the next one's header. So each iteration reads one header, and then
        // reports the records of the previous segment.
        (string Name, SegmentHeader Header)? previous = null;
        foreach (var sequence in segments)
        {
            var name = LogFolder.SegmentName(sequence);
            var error =
                ReadHeader(disk, Path.Combine(folder, name), out var header)
                ?? CheckOrder(header, sequence, previous?.Header);
            if (error is not null)
            {
                yield return new LogFinding.Damaged(name, 0, error);
            }

            long? previousEnd = error is null ? header.PreviousEnd : null;
            foreach (var finding in ReadSegment(disk, folder, previous, previousEnd, resetSequence))
            {
                yield return finding;
            }

            previous = error is null ? (name, header) : null;
        }

        foreach (var finding in ReadSegment(disk, folder, previous, end: null, resetSequence))
        {
            yield return finding;
        }
    }

    // Checks that a header fits its file's name, and follows the previous header. Returns the error, or null.
    private static string? CheckOrder(SegmentHeader header, long sequenceOfFile, SegmentHeader? previous)
    {
        if (header.Sequence != sequenceOfFile)
        {
            return $"its header belongs to segment {header.Sequence:x16}";
        }

        if (previous is not { } previousHeader)
        {
            return null;
        }

        if (previousHeader.Sequence != sequenceOfFile - 1)
        {
            return "the segment before it is missing";
        }

        // Each header repeats the salt (the random checksum seed) of the segment before it.
        return previousHeader.Salt == header.PreviousSalt ? null : "it does not continue the segment before it";
    }

    private static bool IsReset(IDisk disk, string folder, long sequence) =>
        ReadHeader(disk, Path.Combine(folder, LogFolder.SegmentName(sequence)), out var header) is null
        && header.IsReset;

    // Returns the error; null if the header is valid.
    private static string? ReadHeader(IDisk disk, string path, out SegmentHeader header)
    {
        using var file = disk.Open(path, DiskOpen.Read);
        Span<byte> bytes = stackalloc byte[SegmentHeader.Bytes];
        return SegmentHeader.TryRead(bytes[..file.Read(0, bytes)], out header);
    }

    // Reports one segment, if there is one. "end" is the offset at which its records must end. It is null if no valid
    // header follows; the bytes after the last intact record are then checked for a torn write or damage.
    private static IEnumerable<LogFinding> ReadSegment(
        IDisk disk,
        string folder,
        (string Name, SegmentHeader Header)? segment,
        long? end,
        long resetSequence
    )
    {
        if (segment is not { } found)
        {
            yield break;
        }

        var (name, header) = found;
        if (header.Sequence < resetSequence)
        {
            yield return new LogFinding.Void(name, LogFolder.SegmentName(resetSequence));
            yield break;
        }

        yield return new LogFinding.SegmentBegins(
            name,
            header.Sequence,
            header.BaseIndex,
            header.BaseTerm,
            header.IsReset
        );
        using var file = disk.Open(Path.Combine(folder, name), DiskOpen.Read);
        var scan = new SegmentScan(file, header.Salt);
        var offset = (long)SegmentHeader.RecordsBegin;
        while (offset < (end ?? long.MaxValue) && scan.TryRead(offset, out var record))
        {
            // A marker is always the last record, because the next entry overwrites it.
            if (record.Kind == LogRecord.Mark)
            {
                yield return new LogFinding.Marked(name, offset);
                offset += record.Size;
                break;
            }

            var entry = new LogEntry(
                record.Index,
                record.Term,
                (LogEntryKind)record.Kind,
                scan.Payload(offset, record).ToArray()
            );
            yield return new LogFinding.Written(name, offset, entry, record.PreviousTerm, record.Synced);
            offset += record.Size;
        }

        if (end is { } limit)
        {
            if (offset != limit)
            {
                yield return new LogFinding.Damaged(name, offset, "an unreadable record");
            }

            yield break;
        }

        switch (scan.ClassifyTail(offset))
        {
            case TailKind.Torn:
                yield return new LogFinding.Torn(name, offset);
                break;
            case TailKind.Damaged:
                yield return new LogFinding.Damaged(
                    name,
                    offset,
                    "an unreadable record that had been synced to disk, followed by later records"
                );
                break;
            default:
                break;
        }
    }
}
