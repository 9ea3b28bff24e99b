using System.Globalization;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Limits one listing of a backup folder or bucket to recent files, so that its cost does not grow with the archive's
/// age. A file's name starts with a prefix that identifies its node, followed by its time. So one node's names sort by
/// time, and a bucket can skip the older ones.
/// </summary>
/// <param name="ownPrefix">The prefix of the listing node's files.</param>
/// <param name="own">The earliest time of its files that are listed.</param>
/// <param name="others">The earliest time of other nodes' files that are listed.</param>
internal sealed class ListingStart(string ownPrefix, DateTimeOffset own, DateTimeOffset others)
{
    private readonly string _own = own.UtcDateTime.ToString(ArchivedFile.TimeFormat, CultureInfo.InvariantCulture);
    private readonly string _others = others.UtcDateTime.ToString(
        ArchivedFile.TimeFormat,
        CultureInfo.InvariantCulture
    );

    /// <summary>The earliest time of other nodes' files that are listed.</summary>
    public DateTimeOffset Time => others;

    /// <summary>
    /// Whether old files are listed too if a bucket has sent them anyway, on a page that could not be skipped.
    /// </summary>
    public bool KeepsFetched { get; init; }

    /// <summary>
    /// Whether old files were left out. The store sets this while it lists. If it stays false, the caller gains nothing
    /// from an earlier start.
    /// </summary>
    public bool HasSkipped { get; set; }

    /// <summary>
    /// Yields ever earlier starts, for a caller that does not know how old the files are that it needs. The first goes
    /// back from <paramref name="time"/> by <paramref name="first"/>, and each further one four times as far. So the
    /// listings that were too short add only a third to the cost.
    /// </summary>
    public static IEnumerable<ListingStart> Widening(DateTimeOffset time, TimeSpan first, bool keepsFetched = false)
    {
        for (var span = first; span < time - DateTimeOffset.UnixEpoch; span *= 4)
        {
            yield return new(ownPrefix: "", time - span, time - span) { KeepsFetched = keepsFetched };
        }
    }

    /// <summary>A text that sorts directly before the first listed name with a prefix.</summary>
    public string BeforeFirstOf(string prefix) => prefix + (prefix == ownPrefix ? _own : _others);

    /// <summary>Whether a backup's name is too old. It allocates nothing: a folder asks for each file.</summary>
    public bool Skips(ReadOnlySpan<char> name)
    {
        // The time ends with the Z in a name such as PREFIX20270131T175900123Z-r152.raftbackup.
        var timeAt = name.LastIndexOf("Z-r", StringComparison.Ordinal) + 1 - _own.Length;
        if (timeAt <= 0)
        {
            return false;
        }

        var earliest = name[..timeAt].SequenceEqual(ownPrefix) ? _own : _others;
        return name[timeAt..].SequenceCompareTo(earliest) < 0;
    }
}
