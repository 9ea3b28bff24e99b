using System.Globalization;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// Limits one listing to recent files, so that its cost does not grow with the archive's age. One node's names sort by
/// their time, so a bucket can skip the older ones.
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

    /// <summary>Whether a bucket also lists the old files that its responses have anyway.</summary>
    public bool KeepsFetched { get; init; }

    /// <summary>Whether the store has saved work by this start. The listing sets it.</summary>
    public bool HasSkipped { get; set; }

    /// <summary>
    /// Starts that lie ever further before a time, for a caller that does not know how old the files are that it needs.
    /// Each reaches four times as far, so the listings that were too short add a third to the cost.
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
        var timeAt = name.LastIndexOf("Z-r", StringComparison.Ordinal) + 1 - _own.Length;
        return timeAt > 0
            && name[timeAt..].SequenceCompareTo(name[..timeAt].SequenceEqual(ownPrefix) ? _own : _others) < 0;
    }
}
