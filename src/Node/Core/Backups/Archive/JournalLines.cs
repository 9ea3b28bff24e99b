using System.Globalization;
using Place = (long Revision, long Day, long Time);

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>Reads the lines of a <see cref="BackupJournal"/>, without those of old segments.</summary>
/// <remarks>
/// The journal of 0.4.0 names every segment, so it may have a million lines. Even objects that are dropped again would
/// make the heap grow. So a first pass finds the newest segments, and no pass allocates for the others.
/// </remarks>
internal static class JournalLines
{
    /// <summary>The first word of a line with a file's length.</summary>
    public const string LengthWord = "Length";

    private const int MaxLineLength = 4096;

    /// <summary>Passes on the lines in their order, and returns how many it has left out.</summary>
    /// <param name="path">The journal.</param>
    /// <param name="keep">How many of the newest segments of each node and origin are passed on.</param>
    /// <param name="read">Gets a line. A segment with a length is never left out, because it may be incomplete.</param>
    public static int Read(string path, int keep, Action<string> read)
    {
        var withLength = new HashSet<string>().GetAlternateLookup<ReadOnlySpan<char>>();
        var newest = new Dictionary<string, PriorityQueue<Place, Place>>().GetAlternateLookup<ReadOnlySpan<char>>();
        ForEachLine(
            path,
            line =>
            {
                if (line.StartsWith(LengthWord, StringComparison.Ordinal))
                {
                    _ = withLength.Add(NameIn(line));
                }
                else if (PlaceOfSegment(line, out var group) is { } place && !withLength.Contains(NameIn(line)))
                {
                    // The line that confirms an upload follows one with a length, and so does not count again.
                    var places = newest.TryGetValue(group, out var found) ? found : newest[group] = new();
                    places.Enqueue(place, place);
                    if (places.Count > keep)
                    {
                        _ = places.Dequeue();
                    }
                }
            }
        );

        var leftOut = 0;
        ForEachLine(
            path,
            line =>
            {
                if (
                    PlaceOfSegment(line, out var group) is { } place
                    && !withLength.Contains(NameIn(line))
                    && place.CompareTo(newest[group].Peek()) < 0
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

    /// <summary>Its place in <see cref="ArchivedFile.Order"/>; null unless the line names a segment.</summary>
    /// <param name="line">The line.</param>
    /// <param name="group">Its start, which has the origin and the node's prefix.</param>
    private static Place? PlaceOfSegment(ReadOnlySpan<char> line, out ReadOnlySpan<char> group)
    {
        const int dayDigits = 8;
        const int timeDigits = 9;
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

            // What fills the buffer is no entry, but what a crash has left.
            held = text.Length < buffer.Length ? text.Length : 0;
            text[..held].CopyTo(buffer);
        }

        read(buffer.AsSpan(0, held));
    }
}
