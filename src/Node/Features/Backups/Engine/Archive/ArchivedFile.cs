using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// A backup in a folder or a bucket, as its name describes it, so that a restore can be planned without opening files.
/// There are three kinds. A segment is a small, frequent increment without the rows of tables without a leader.
/// <code>
/// CLUSTER-NODE-eEPOCH-TIME-r100.raftbackup              a full backup at revision 100
/// CLUSTER-NODE-eEPOCH-TIME-r150-since100.raftbackup     an increment with the revisions 101 to 150
/// CLUSTER-NODE-eEPOCH-TIME-r152-since150.raftsegment    a segment with the revisions 151 and 152
/// </code>
/// The name of an encrypted file also ends with <c>.age</c>.
/// </summary>
/// <remarks>
/// A restore may hold a million of these. So a file has no text of its own, and its name is put together on demand.
/// </remarks>
/// <param name="Folder">Its address without its name.</param>
/// <param name="History">
/// Which epoch of which cluster it belongs to, as <c>CLUSTER-CLUSTERID-eEPOCH</c>. Each restore or recovery starts a
/// new history.
/// </param>
/// <param name="Prefix">The start of its name, which identifies its node: <c>CLUSTER-NODE-eEPOCH-</c>.</param>
/// <param name="Kind"><c>full</c>, <c>increment</c> or <c>segment</c>.</param>
/// <param name="CreatedAt">When it was made, rounded down to a millisecond.</param>
/// <param name="Since">The revision that it builds on; null for a full backup.</param>
/// <param name="Revision">The revision that it reaches.</param>
internal sealed partial record ArchivedFile(
    string Folder,
    string History,
    string Prefix,
    string Kind,
    DateTimeOffset CreatedAt,
    long? Since,
    long Revision,
    long Bytes
)
{
    /// <summary>The form of the time in a name. Such texts sort like their times.</summary>
    public const string TimeFormat = "yyyyMMdd'T'HHmmssfff'Z'";

    // A restore may correct CreatedAt, which must not change the name.
    private readonly DateTime _timeInName = CreatedAt.UtcDateTime;

    /// <summary>Orders files from the oldest to the newest: by revision, then by time, and then by name.</summary>
    public static Comparer<ArchivedFile> Order { get; } = Comparer<ArchivedFile>.Create(CompareAge);

    /// <summary>Its path or URL.</summary>
    public string Address => Folder + Name;

    /// <summary>Its name, without the folder.</summary>
    public string Name =>
        string.Concat(
            Prefix,
            _timeInName.ToString(TimeFormat, CultureInfo.InvariantCulture),
            $"-r{Revision}",
            IsFull ? "" : $"-since{Since}",
            IsSegment ? BackupFormat.SegmentSuffix : BackupFormat.Suffix,
            IsEncrypted ? BackupFormat.EncryptedSuffix : ""
        );

    /// <summary>The epoch, from the <c>-eEPOCH-</c> at the end of its prefix; 0 if that is no number.</summary>
    public int Epoch =>
        int.TryParse(Prefix.AsSpan()[(Prefix.LastIndexOf('e') + 1)..^1], CultureInfo.InvariantCulture, out var epoch)
            ? epoch
            : 0;

    public bool IsFull => Kind == BackupHeader.Full;

    public bool IsSegment => Kind == BackupHeader.Segment;

    /// <summary>Whether its name says that it is encrypted.</summary>
    public bool IsEncrypted { get; init; }

    /// <summary>Whether its header was needed to know its history, and could not be read.</summary>
    public bool IsUnreadable { get; init; }

    /// <summary>
    /// The random id that tells apart clusters with the same <see cref="History"/>, as when one was started again on
    /// empty disks. Only a file's header has it. It is null for a file in a bucket or in a history's subfolder, because
    /// a listing reads no headers there.
    /// </summary>
    public string? HistoryId { get; init; }

    /// <summary>
    /// The time of its last log entry, in microseconds since 1970; null unless the listing has read its header.
    /// </summary>
    public long? HistoryTime { get; init; }

    /// <inheritdoc cref="BackupHeader.FirstWriteTime"/>
    public long FirstWriteTime { get; init; }

    /// <summary>Parses the name at the end of an address; null if it is not the name of a backup.</summary>
    public static ArchivedFile? Parse(string address, string history, long bytes)
    {
        // If the name does not match, all groups are empty, and so the time does not parse.
        var name = Path.GetFileName(address);
        var parts = NamePattern().Match(name).Groups;
        if (
            !DateTimeOffset.TryParseExact(
                parts["time"].ValueSpan,
                TimeFormat,
                CultureInfo.InvariantCulture,
                DateTimeStyles.AssumeUniversal,
                out var createdAt
            )
        )
        {
            return null;
        }

        long? since = parts["since"].Success ? Number("since") : null;
        var kind = (since, parts["segment"].Success) switch
        {
            (null, _) => BackupHeader.Full,
            (_, true) => BackupHeader.Segment,
            _ => BackupHeader.Increment,
        };
        var folder = address[..^name.Length];
        return new(folder, history, parts["prefix"].Value, kind, createdAt, since, Number("revision"), bytes)
        {
            IsEncrypted = name.EndsWith(BackupFormat.EncryptedSuffix, StringComparison.Ordinal),
        };

        long Number(string group) => long.Parse(parts[group].ValueSpan, CultureInfo.InvariantCulture);
    }

    public static bool IsHistoryName(string name) => HistoryPattern().IsMatch(name);

    public static List<ArchivedFile> InOrder(IEnumerable<ArchivedFile> files)
    {
        List<ArchivedFile> sorted = [.. files];
        sorted.Sort(Order);
        return sorted;
    }

    /// <summary>Whether its name has the cluster's name and the epoch that a history's name has.</summary>
    public bool MayBeOf(string history)
    {
        var parts = HistoryPattern().Match(history).Groups;
        return Prefix.StartsWith($"{parts["cluster"]}-", StringComparison.Ordinal)
            && Prefix.EndsWith($"-e{parts["epoch"]}-", StringComparison.Ordinal);
    }

    /// <summary>Whether a header is the one that this file's name and history promise.</summary>
    public bool Matches(BackupHeader header) =>
        BackupOwner.Of(header).History == History && Name == PreparedBackup.NameOf(header, IsEncrypted);

    private static int CompareAge(ArchivedFile first, ArchivedFile second)
    {
        var order = (first.Revision, first.CreatedAt).CompareTo((second.Revision, second.CreatedAt));
        if (order != 0)
        {
            return order;
        }

        // An address is built on demand, so compare the prefixes instead where they differ.
        return first.Prefix == second.Prefix
            ? string.CompareOrdinal(first.Address, second.Address)
            : string.CompareOrdinal(first.Prefix, second.Prefix);
    }

    [GeneratedRegex(
        """
            ^(?<prefix>.+-e[0-9]+-)(?<time>[0-9]{8}T[0-9]{9}Z)-r(?<revision>0|[1-9][0-9]{0,17})
            (\.raftbackup|-since(?<since>0|[1-9][0-9]{0,17})(\.raftbackup|(?<segment>\.raftsegment)))(\.age)?\z
            """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture
    )]
    private static partial Regex NamePattern();

    // A history's name: CLUSTER-CLUSTERID-eEPOCH.
    [GeneratedRegex(@"^(?<cluster>[^/]+)-[0-9a-f]{16}-e(?<epoch>[0-9]+)\z")]
    private static partial Regex HistoryPattern();
}
