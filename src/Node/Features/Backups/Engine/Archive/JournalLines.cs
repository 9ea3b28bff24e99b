using System.Globalization;
using OrderKey = (long Revision, long Day, long Time);

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Reads the file of a <see cref="BackupJournal"/> at its first use, and leaves out the lines of old segments (the
/// small, frequent backup files). A line is <c>VERDICT NAME</c> or <c>Length BYTES NAME</c>, where NAME is the name of
/// a backup file.
/// </summary>
/// <remarks>
/// A stored journal may still name every segment, and so may have a million lines. Parsing them all would grow
/// the heap, even if most were dropped at once. So the file is read twice: the first pass finds the newest segments,
/// and the second passes their lines on. Neither allocates for the other segments.
/// </remarks>
internal static class JournalLines
{
    /// <summary>The first word of a line with a file's length.</summary>
    public const string LengthWord = "Length";

    private const int MaxLineLength = 4096;

    /// <summary>Passes on the lines in their order, and returns how many it has left out.</summary>
    /// <param name="keep">How many of the newest segments of each node and verdict are passed on.</param>
    /// <param name="read">
    /// Gets each line that stays. A segment with a <c>Length</c> line always stays, because only that line can show
    /// that its upload is incomplete.
    /// </param>
    public static int Read(string path, int keep, Action<string> read)
    {
        // First pass: collect the names that have a Length line, which all stay. Of the other segments, keep the newest
        // in a min-heap for each group (verdict and node). The top of a heap is then the oldest one that stays.
        var withLength = new HashSet<string>().GetAlternateLookup<ReadOnlySpan<char>>();
        var newest = new Dictionary<string, PriorityQueue<OrderKey, OrderKey>>().GetAlternateLookup<
            ReadOnlySpan<char>
        >();
        ForEachLine(
            path,
            line =>
            {
                if (line.StartsWith(LengthWord, StringComparison.Ordinal))
                {
                    _ = withLength.Add(NameIn(line));
                }
                else if (OrderKeyOfSegment(line, out var group) is { } key && !withLength.Contains(NameIn(line)))
                {
                    // An upload writes its entry twice, before and after it. Only the first VERDICT line gets here,
                    // because the name is in withLength by the second.
                    var heap = newest.TryGetValue(group, out var found) ? found : newest[group] = new();
                    heap.Enqueue(key, key);
                    if (heap.Count > keep)
                    {
                        _ = heap.Dequeue();
                    }
                }
            }
        );

        // Second pass: leave out the segments that are older than the top of their group's heap.
        var leftOut = 0;
        ForEachLine(
            path,
            line =>
            {
                if (
                    OrderKeyOfSegment(line, out var group) is { } key
                    && !withLength.Contains(NameIn(line))
                    && key.CompareTo(newest[group].Peek()) < 0
                )
                {
                    leftOut++;
                }
                else
                {
                    read(line.ToString());
                }
            }
        );
        return leftOut;
    }

    private static ReadOnlySpan<char> NameIn(ReadOnlySpan<char> line) => line[(line.LastIndexOf(' ') + 1)..];

    /// <summary>
    /// The sort key of a line's segment, as in <see cref="ArchivedFile.Order"/>; null unless the line names a segment.
    /// </summary>
    /// <param name="group">
    /// The line up to the time in the name: the verdict, and the prefix that identifies the node.
    /// </param>
    private static OrderKey? OrderKeyOfSegment(ReadOnlySpan<char> line, out ReadOnlySpan<char> group)
    {
        const int dayDigits = 8;
        const int timeDigits = 9;

        // The name ends like 20270131T175900123Z-r152-since150.raftsegment: the day, the time and the revision.
        var timeEnd = line.LastIndexOf("Z-r", StringComparison.Ordinal);
        var dayAt = timeEnd - timeDigits - "T".Length - dayDigits;
        var revisionEnd = line.LastIndexOf("-since", StringComparison.Ordinal);
        group = line[..Math.Max(0, dayAt)];
        return
            dayAt > 0
            && revisionEnd > timeEnd
            && line[revisionEnd..].Contains(BackupFormat.SegmentSuffix, StringComparison.Ordinal)
            && IsNumber(line[(timeEnd + "Z-r".Length)..revisionEnd], out var revision)
            && IsNumber(line.Slice(dayAt, dayDigits), out var day)
            && IsNumber(line[(timeEnd - timeDigits)..timeEnd], out var time)
            ? (revision, day, time)
            : null;

        static bool IsNumber(ReadOnlySpan<char> digits, out long number) =>
            long.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out number);
    }

    private static void ForEachLine(string path, Action<ReadOnlySpan<char>> read)
    {
        using var file = File.OpenText(path);
        var buffer = new char[MaxLineLength];
        var held = 0;
        while (file.Read(buffer.AsSpan(held)) is > 0 and var count)
        {
            var text = buffer.AsSpan(0, held + count);
            for (int end; (end = text.IndexOf('\n')) >= 0; text = text[(end + 1)..])
            {
                read(text[..end]);
            }

            // Keep the incomplete last line for the next read. If it fills the whole buffer, it is garbage that a crash
            // has left, and is dropped.
            held = text.Length < buffer.Length ? text.Length : 0;
            text[..held].CopyTo(buffer);
        }

        read(buffer.AsSpan(0, held));
    }
}
