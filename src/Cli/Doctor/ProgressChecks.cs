using static RaftCluster.Cli.ClusterChecks;

namespace RaftCluster.Cli;

/// <summary>
/// The doctor's checks of nodes that respond and still hold writes up. A sick disk also looks like a bad network, so
/// each node gets only the first cause that applies.
/// </summary>
internal static class ProgressChecks
{
    internal static IEnumerable<Finding> Of(IReadOnlyList<ExaminedNode> nodes)
    {
        var leader = ExaminedNode.LeaderOf(nodes);
        var causes = nodes.Select(node => CauseAt(node, leader)).OfType<Finding>().ToList();
        var explained = causes
            .Select(cause => cause.Node)
            .Concat(nodes.Where(node => node.WhyNotWorking(leader) is not null).Select(node => node.Name))
            .ToHashSet();

        // Only a leader or a candidate measures round trips. A follower's are from a time when it was one.
        var measuring = nodes.Where(node =>
            (leader is null || node.Name == leader.Name) && !explained.Contains(node.Name)
        );
        return [.. causes, .. measuring.SelectMany(node => RoundTrips(node, explained))];
    }

    /// <summary>Reports the nodes that are not ready, unless another finding already gives a reason.</summary>
    internal static IEnumerable<Finding> NotReady(IReadOnlyList<ExaminedNode> nodes, Finding[] others) =>
        from node in nodes
        where node.View is { NotReady: not null, DiskFailure: null }
        where
            !others.Any(other =>
                other is { Severity: > Severity.Note, Check: "leader" or "rebuild" or "lag" or "contact" or "copies" }
                && (other.Node is null || other.Node == node.Name)
            )
        select new Finding(
            // A warning would change the exit code for scripts that run just after a restart.
            Severity.Note,
            "ready",
            node.Name,
            $"is not ready: {node.View.NotReady}",
            "Load balancers avoid this node. If that lasts, see the node's log."
        );

    private static Finding? CauseAt(ExaminedNode node, ExaminedNode? leader) =>
        node.View switch
        {
            { IsReplica: true, Status: null } => null,
            { DiskFailure: { } failure } => new(
                node.View.IsReplica ? Severity.Warning : Severity.Critical,
                "disk",
                node.Name,
                failure,
                "Check its volume and the kernel's log, and restart no other node meanwhile. "
                    + "See docs/runbooks/RaftClusterDiskStalled.md."
            ),
            { Status.DiskProblem: { } slow } => new(
                Severity.Warning,
                "disk",
                node.Name,
                slow,
                "See docs/runbooks/RaftClusterDiskSlow.md."
            ),
            _ when node.SilenceTo(leader) is { } silence => new(
                Severity.Warning,
                "contact",
                node.Name,
                silence,
                "Check that the node is running and can reach the leader's peer address."
            ),
            _ => null,
        };

    private static IEnumerable<Finding> RoundTrips(ExaminedNode node, HashSet<string?> explained)
    {
        foreach (var peer in node.Report?.Peers ?? [])
        {
            if (peer.RoundTrip is not { } trip || explained.Contains(peer.Id))
            {
                continue;
            }

            var report = node.Report!;
            var message =
                $"round-trip time to {peer.Id}: median {Ms(trip.P50Ms)}, p99 {Ms(trip.P99Ms)}; a leader is "
                + $"considered failed after {Ms(report.ElectionTimeoutMs)} (--election-timeout)";
            // A round trip should take only a small part of the election timeout. Warn above a third, and advise a
            // quarter, as the node's log does: a longer timeout delays each failover.
            yield return trip.P99Ms > report.ElectionTimeoutMs / 3
                ? new Finding(
                    Severity.Warning,
                    "elections",
                    node.Name,
                    message,
                    $"If this lasts for a minute, live leaders will be considered failed: "
                        + $"make --election-timeout at least {Ms(4 * trip.P99Ms)}, or the network faster."
                )
                : new Finding(Severity.Good, "elections", node.Name, message);
        }
    }
}
