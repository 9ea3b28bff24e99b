using System.Globalization;
using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>The names of the files in the log's folder.</summary>
internal static class LogFolder
{
    public const string Name = "log";

    /// <summary>The file that becomes the next segment: it has no meaning until it is renamed.</summary>
    public const string Spare = "spare.tmp";

    public const string Vote = "vote";

    /// <summary>The vote file before it has its first content.</summary>
    public const string NewVote = "vote.tmp";

    private const string Extension = ".log";
    private const int Digits = 16;

    // The upper half of a sequence number tells a log from the one that it replaces.
    private const long SegmentsPerLog = 1L << 32;

    /// <summary>The number of the first segment of the log that has this segment.</summary>
    public static long FirstOfLog(long sequence) => sequence - (sequence % SegmentsPerLog) + 1;

    /// <summary>The first number for a log whose files never have the names of those of this segment's log.</summary>
    public static long FirstOfNextLog(long sequence) => FirstOfLog(sequence) + SegmentsPerLog;

    public static string SegmentName(long sequence) =>
        sequence.ToString("x16", CultureInfo.InvariantCulture) + Extension;

    /// <summary>Whether a data folder has neither log segments nor a vote file.</summary>
    public static bool IsGone(IDisk disk, string data)
    {
        var folder = Path.Combine(data, Name);
        return !disk.ListFolders(data).Contains(Name)
            || (!disk.List(folder).Contains(Vote) && Segments(disk, folder).Count == 0);
    }

    /// <summary>
    /// The salt of a segment, a random number that is mixed into its checksums; null when its header can't be read.
    /// </summary>
    public static ulong? SaltOf(IDisk disk, string segment) => HeaderOf(disk, segment)?.Salt;

    /// <summary>A segment's header; null when it can't be read.</summary>
    public static SegmentHeader? HeaderOf(IDisk disk, string segment)
    {
        using var file = disk.Open(segment, DiskOpen.Read);
        Span<byte> bytes = stackalloc byte[SegmentHeader.Bytes];
        var read = file.Read(0, bytes);
        var error = SegmentHeader.TryRead(bytes[..read], out var header);
        return error is null ? header : null;
    }

    /// <summary>Like <see cref="Segments"/>, without those of a replaced log that an operator has put back.</summary>
    public static List<long> SegmentsOfNewestLog(IDisk disk, string folder)
    {
        var all = Segments(disk, folder);
        return all.FindAll(sequence => FirstOfLog(sequence) == FirstOfLog(all[^1]));
    }

    /// <summary>The sequence numbers of the segments in <paramref name="folder"/>, ascending.</summary>
    public static List<long> Segments(IDisk disk, string folder)
    {
        var found = new List<long>();
        foreach (var name in disk.List(folder))
        {
            if (
                name.Length == Digits + Extension.Length
                && name.EndsWith(Extension, StringComparison.Ordinal)
                && long.TryParse(
                    name.AsSpan(0, Digits),
                    NumberStyles.AllowHexSpecifier,
                    CultureInfo.InvariantCulture,
                    out var sequence
                )
            )
            {
                found.Add(sequence);
            }
        }

        found.Sort();
        return found;
    }
}
