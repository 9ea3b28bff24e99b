using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The status of the link that pulls another site's changes, for operators, metrics and the leader's other jobs. Its
/// timestamps are from the node's monotonic clock.
/// </summary>
/// <param name="Fault">Why it is stalled; null if it is not.</param>
/// <param name="CaughtUpAt">
/// The last timestamp as of which all of the site's changes have arrived. It may precede the link's start.
/// </param>
internal sealed record LinkState(LinkException? Fault, long CaughtUpAt)
{
    /// <summary>
    /// A site still counts as reachable for this long, so that one broken connection changes nothing.
    /// </summary>
    private static readonly TimeSpan _maxSilence = TimeSpan.FromSeconds(10);

    /// <summary>When the site last responded; null for never.</summary>
    public long? LastResponseAt { get; init; }

    /// <summary>The version of its program; null before its first response.</summary>
    public string? Version { get; init; }

    /// <summary>How far its clock is ahead of this cluster's; null before its first response.</summary>
    public TimeSpan? ClockOffset { get; init; }

    /// <summary>
    /// How far the time of its log is ahead of its own clock, as after a clock that ran ahead was corrected.
    /// </summary>
    public TimeSpan HistoryAhead { get; init; }

    /// <summary>
    /// The largest transaction that its disks have space for, by the estimated bytes that applying it needs (its
    /// weight); null if unknown.
    /// </summary>
    public long? MaxWeight { get; init; }

    /// <summary>How many of its revisions were not processed yet.</summary>
    public long Behind { get; init; }

    /// <summary>
    /// Whether this site lacks too much of the other to serve clients; null until a page has shown it.
    /// </summary>
    public bool? IsFarBehind { get; init; }

    /// <summary>Whether the link must copy all tables again, because the site has compacted its changes.</summary>
    public bool HasMissedHistory { get; init; }

    /// <summary>How well the site can serve clients, as it last reported.</summary>
    public SiteStanding Standing { get; init; }

    /// <summary>How many attempts have failed since the link started.</summary>
    public long Failures { get; init; }

    public long StartedAt { get; } = CaughtUpAt;

    /// <summary>The table that is being copied; null for none.</summary>
    public string? Copying { get; init; }

    /// <summary>
    /// The revision of this cluster up to which the site has the changes; null before its first response.
    /// </summary>
    public long? Confirmed { get; init; }

    /// <summary>The tables that the site shares with this one, as it last advertised them.</summary>
    public ImmutableArray<AdvertisedTable> AdvertisedTables { get; init; } = [];

    /// <summary>
    /// The other site's state (the head of its response) when the link last reached that site's newest revision; null
    /// if it has not yet. Its list of tables has only those whose changes have all arrived up to there.
    /// </summary>
    public PageHead? CaughtUpHead { get; init; }

    /// <summary>When <see cref="CaughtUpHead"/> was received.</summary>
    public long? CaughtUpHeadAt { get; init; }

    /// <summary>What the comparison that runs here has found so far; null when none runs.</summary>
    public ComparedRows? Comparing { get; init; }

    /// <summary>The number of the last comparison of both sites' rows that the other site has started.</summary>
    public long RemoteRound { get; init; }

    /// <summary>What the site's own last comparison found; null for none.</summary>
    public ComparedRows? RemoteComparison { get; init; }

    /// <summary>The status of a link that has not sent a request yet.</summary>
    public static LinkState NotContacted(TimeProvider time) =>
        new(new LinkException(LinkReason.Starting, "the remote site has not been contacted yet"), time.GetTimestamp());

    /// <summary>
    /// The tables that the other site has not accepted: it has received their definitions from this site, and still
    /// does not advertise them. Their rows are not replicated.
    /// </summary>
    /// <param name="shared">The tables that this site shares with it.</param>
    public List<string> FindRejected(IEnumerable<Table> shared) =>
        [
            .. shared
                // The site has received a definition once it has confirmed that revision.
                .Where(table => table.Revision <= Confirmed)
                .Select(static table => table.Name)
                .Except(AdvertisedTables.Select(static advertised => advertised.Name)),
        ];

    /// <summary>For how long changes of the site may have been missing here.</summary>
    public TimeSpan Lag(TimeProvider time) =>
        Fault is null && Behind == 0 && Copying is null ? TimeSpan.Zero : time.GetElapsedTime(CaughtUpAt);

    /// <summary>
    /// Whether the link has failed, and not merely at one of the site's addresses just after its start.
    /// </summary>
    public bool HasFailed(SiteRow site) =>
        Fault is { Reason: not LinkReason.Starting } && (LastResponseAt is not null || Failures >= site.Urls.Length);

    /// <summary>Whether the site counts as unreachable.</summary>
    /// <remarks>After a start, a failure may take a timeout at each of the site's addresses.</remarks>
    public bool IsSilent(SiteRow site, TimeProvider time) =>
        LastResponseAt is { } respondedAt
            ? HasFailed(site) && time.GetElapsedTime(respondedAt) > _maxSilence
            : HasFailed(site) || time.GetElapsedTime(StartedAt) > _maxSilence;
}
