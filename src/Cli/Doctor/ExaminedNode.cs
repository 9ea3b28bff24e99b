using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The evidence on one node, for the doctor and for a rolling restart.</summary>
/// <param name="View">Its view of the cluster.</param>
/// <param name="Report">The node's report; null if it sent none.</param>
/// <param name="ClockOffsetMs">By how many milliseconds its clock is ahead of this machine's.</param>
/// <param name="UncertaintyMs">The uncertainty of the clock offset: half of the request's round trip.</param>
internal sealed record ExaminedNode(NodeView View, NodeReport? Report, double ClockOffsetMs, double UncertaintyMs)
{
    // A member is silent when the leader has had no contact with it for this many election timeouts.
    private const int MaxSilentTimeouts = 5;

    // The election timeout to assume for a node that sent no report.
    private const int AssumedElectionTimeoutMs = 1000;

    internal string Name => View.Id ?? View.Url.Authority;

    /// <summary>The node that leads the newest term; null for none.</summary>
    internal static ExaminedNode? LeaderOf(IEnumerable<ExaminedNode> nodes) =>
        nodes.Where(node => node.View.Status?.Role == "leader").MaxBy(node => node.View.Status!.Term);

    /// <summary>Counts the voters that any node lists, and those of them that help to commit writes.</summary>
    internal static (int Working, int All) CountVoters(IReadOnlyList<ExaminedNode> nodes)
    {
        var voters = nodes
            .SelectMany(node => node.View.Status?.Members ?? [])
            .Where(member => member.Role is "voter")
            .Select(member => member.Id)
            .Distinct()
            .ToList();

        // A voter with an empty log, while others have entries, has lost its disk. It gives no vote.
        var anyHasEntries = nodes.Any(node => node.View.Status?.LastIndex > 0);
        var leader = LeaderOf(nodes);
        var working = nodes.Where(node =>
            node.WhyNotWorking(leader) is null && (node.View.Status!.LastIndex > 0 || !anyHasEntries)
        );
        return (working.Select(node => node.Name).Intersect(voters).Count(), voters.Count);
    }

    /// <summary>Says for how long the leader has not heard from it; null unless that is too long.</summary>
    internal string? SilenceTo(ExaminedNode? leader)
    {
        // A leader whose disk hangs may send nothing, which is not its followers' fault.
        if (leader is not { View: { Status: { } status, DiskFailure: null } } || leader.Name == Name)
        {
            return null;
        }

        var seen = status.Members.FirstOrDefault(member => member.Id == Name);
        if (seen is { MatchIndex: 0, LastContactMs: null })
        {
            // A member that has been refused or blocked since the leader's start has no time of a last contact.
            return $"the leader {leader.Name} has not reached it";
        }

        var silentMs = seen?.LastContactMs;
        return silentMs > MaxSilentTimeouts * (leader.Report?.ElectionTimeoutMs ?? AssumedElectionTimeoutMs)
            ? $"the leader {leader.Name} has had no contact with it for {ClusterChecks.Ms(silentMs.Value)}"
            : null;
    }

    /// <summary>Why it does not help to commit writes; null if it does.</summary>
    internal string? WhyNotWorking(ExaminedNode? leader) =>
        View.Status switch
        {
            null => $"{Name} can't be reached",
            { Rebuilding: { } lost } => $"{Name} is being rebuilt: {lost}",
            _ => (View.DiskFailure ?? SilenceTo(leader)) is { } why ? $"{Name} is unhealthy: {why}" : null,
        };

    /// <summary>The peers that it can't connect to, although they respond to this program.</summary>
    internal IEnumerable<PeerInfo> BrokenLinks(IEnumerable<ExaminedNode> nodes) =>
        (Report?.Peers ?? []).Where(peer =>
            peer.LinkFailure is not null && nodes.Any(other => other.Name == peer.Id && other.View.Status is not null)
        );

    /// <summary>Whether its report shows that an option without a value is on.</summary>
    internal bool HasSwitch(string name) =>
        bool.TryParse(Report?.Options.GetValueOrDefault(name), out var isOn) && isOn;

    /// <summary>Whether both it and another member vote.</summary>
    internal bool ElectsWith(string other) =>
        View.Status?.Members.Count(member => member.Role == "voter" && (member.Id == Name || member.Id == other)) == 2;

    /// <summary>Probes a node's disk, fetches its report, and estimates its clock offset.</summary>
    internal static async Task<ExaminedNode> QueryAsync(
        RaftClusterClient client,
        NodeView view,
        TimeSpan timeLimit,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (view.Status is null)
        {
            // The node gave no status, so it would give no report either.
            return WithoutReport(view);
        }

        view = await view.ProbeDiskAsync(client, timeLimit, time, cancellation);
        ExaminedNode? best = null;
        // The fastest of several responses gives the best clock estimate. The first may have had to connect.
        for (var tries = 0; tries < 3; tries++)
        {
            try
            {
                var before = time.GetUtcNow();
                var begun = time.GetTimestamp();
                var report = await client.GetNodeReportAsync(view.Url, timeLimit, cancellation);
                // Assume that the node read its clock in the middle of the round trip.
                var halfRoundTrip = time.GetElapsedTime(begun) / 2;
                var uncertainty = halfRoundTrip.TotalMilliseconds;
                if (best is null || uncertainty < best.UncertaintyMs)
                {
                    best = new ExaminedNode(
                        view,
                        report,
                        (report.Now - (before + halfRoundTrip)).TotalMilliseconds,
                        uncertainty
                    );
                }
            }
            catch (RaftClusterException)
            {
                // The node sent its view but no report: it has just stopped, or the token may not read it.
                break;
            }
        }

        return best ?? WithoutReport(view);
    }

    internal static ExaminedNode WithoutReport(NodeView view) =>
        new(view, Report: null, ClockOffsetMs: 0, UncertaintyMs: 0);
}
