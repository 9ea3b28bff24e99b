using System.Globalization;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal static class ClusterChecks
{
    /// <summary>Comes before any advice to recover, which may lose writes.</summary>
    private const string MountFirst =
        "If nodes have started without their volumes, stop them, mount the volumes and start them again: "
        + "that brings their data back. ";

    internal static IEnumerable<Finding> Of(IReadOnlyList<ExaminedNode> nodes) =>
        [
            .. NodesWithoutStatus(nodes),
            .. ProgressChecks.Of(nodes),
            .. Quorum(nodes),
            .. Leader(nodes),
            // Two clusters reject each other, with advice that is meant for a lost majority.
            .. TwoLeaders(nodes) is null ? Links(nodes) : [],
            .. (TwoLeaders(nodes) ?? TwoHistories(nodes)) is { } two ? [two] : Replicas(nodes),
            .. Clocks(nodes),
            .. Versions(nodes),
            .. SettingChecks.Of(nodes),
            .. Trust(nodes),
            .. BackupChecks.OfCluster(nodes),
        ];

    /// <summary>Shows the cluster's incarnation, and compares it with the one that the operator expects.</summary>
    internal static IEnumerable<Finding> Incarnation(IReadOnlyList<ExaminedNode> nodes, string? expected)
    {
        const string check = "incarnation";
        var leader = ExaminedNode.LeaderOf(nodes);
        var found = leader?.Report?.Incarnation;
        if (found is null && (expected is null || leader?.View.Status!.Revision != 0))
        {
            return expected is null
                ? []
                :
                [
                    new(
                        Severity.Note,
                        check,
                        Node: null,
                        "the cluster's incarnation can't be checked, because no leader reports it"
                    ),
                ];
        }

        return
        [
            expected is null || expected.Equals(found, StringComparison.OrdinalIgnoreCase)
                ? new(Severity.Good, check, Node: null, found!)
                : new(
                    Severity.Critical,
                    check,
                    Node: null,
                    $"the cluster's incarnation is {found ?? "empty"}, but {expected} is expected",
                    "The cluster was restored, recovered or started without its data. "
                        + "See docs/runbooks/RaftClusterIdChanged.md."
                ),
        ];
    }

    /// <summary>Reports each node that belongs to another cluster, rejects the token or does not respond.</summary>
    private static IEnumerable<Finding> NodesWithoutStatus(IReadOnlyList<ExaminedNode> nodes)
    {
        foreach (var node in nodes.Where(node => node.View.IsForeign))
        {
            yield return new Finding(
                Severity.Critical,
                "cluster",
                node.Name,
                $"{node.View.Url.GetLeftPart(UriPartial.Authority)} responds, but {node.View.Failure}",
                "The node was started with an empty data directory and no other node's address, or its "
                    + "address points to another node. Stop it, check that its disk is mounted, and start it on "
                    + "its original data directory, or with an empty one and --join."
            );
        }

        foreach (var node in nodes.Where(node => node.View.Denied is not null))
        {
            var isExpected = node.View.Denied!.Message.Contains(
                MatchedPhrases.JoinTokenOption,
                StringComparison.Ordinal
            );
            yield return new Finding(
                isExpected ? Severity.Note : Severity.Warning,
                "token",
                node.Name,
                $"{node.View.Url.GetLeftPart(UriPartial.Authority)} rejects the status request: {node.View.Failure}",
                isExpected
                    ? "To examine this node too, use a token from 'raftctl token create'."
                    : "Specify a token with --token-file, RAFT_TOKEN_FILE or RAFT_TOKEN. A new "
                        + "token may not have replicated to this node yet."
            );
        }

        // Mismatch is the advice for a port that responds with the wrong protocol or certificate.
        var members =
            ExaminedNode.LeaderOf(nodes)?.View.Status!.Members
            ?? [.. nodes.SelectMany(node => node.View.Status?.Members ?? [])];
        foreach (var node in nodes.Where(node => node.View is { Status: null, IsForeign: false, Denied: null }))
        {
            var advice =
                node.View.IsReplica
                    ? "It is a read replica. If it stays unresponsive, the leader removes it after --forget-replicas."
                : members.Count > 0 && members.All(member => member.Id != node.View.Id && member.Url != node.View.Url)
                    ? "No member has this address. If its node was removed or replaced, do not start it again, and "
                        + "delete the address from your context or endpoints."
                : "Check whether the node is running, and read its log. If you start it "
                    + "again on its data directory, it will catch up.";
            yield return new Finding(
                node.View switch
                {
                    { Mismatch: Failure.ExpiredAuthorityHint or Failure.ExpiredCertificateHint } => Severity.Critical,
                    { IsReplica: true, Mismatch: null } => Severity.Note,
                    _ => Severity.Warning,
                },
                "reachable",
                node.Name,
                $"no response from {node.View.Url.GetLeftPart(UriPartial.Authority)}: {node.View.Failure}",
                node.View.Mismatch ?? advice
            );
        }
    }

    /// <summary>Reports each node whose CA another does not trust, as after a step of a new CA was left out.</summary>
    private static IEnumerable<Finding> Trust(IReadOnlyList<ExaminedNode> nodes) =>
        from node in nodes
        let authority = node.Report?.Certificate?.Authority
        let rejecting = nodes
            .Where(other => other.Report?.Certificate?.TrustedAuthorities?.Contains(authority) == false)
            .Select(other => other.Name)
            .ToList()
        where authority is not null && rejecting.Count > 0
        select new Finding(
            Severity.Critical,
            "certificate",
            node.Name,
            $"the CA of its certificate is not in the --tls-ca of {string.Join(", ", rejecting)}",
            "Give the node a certificate from a CA that all nodes trust, or add its CA to their --tls-ca files."
        );

    /// <summary>Checks whether a majority of the voters works, and how many more of them may fail.</summary>
    private static IEnumerable<Finding> Quorum(IReadOnlyList<ExaminedNode> nodes)
    {
        const string check = "quorum";
        var (up, voters) = ExaminedNode.CountVoters(nodes);
        if (voters == 0)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                Node: null,
                "no node could be queried",
                NodeView.UnreachableHint(nodes.Select(node => node.View))
            );
            yield break;
        }

        var anyHasEntries = nodes.Any(node => node.View.Status?.LastIndex > 0);
        var quorum = (voters / 2) + 1;
        var message = $"{up} of {voters} voters are healthy, and the quorum is {quorum}";
        var empty = nodes.Count(node => anyHasEntries && node.View.Status?.LastIndex == 0);
        var spareVoters = up - quorum;
        yield return (spareVoters, voters) switch
        {
            (< 0, _) when nodes.Any(node => node.View.Status?.Rebuilding is not null) => new Finding(
                Severity.Critical,
                check,
                Node: null,
                $"{message}: some are being rebuilt",
                MountFirst
                    + "Start the nodes that are down, and do not delete any files. If all are running and "
                    + "there is still no leader, stop them and run 'raftctl recover' on all their data "
                    + "directories: it also uses their quarantined data."
            ),
            // Starting the missing nodes can't help: too few voters still have their data.
            (< 0, _) when voters - empty < quorum => new Finding(
                Severity.Critical,
                check,
                Node: null,
                $"{message}: {empty} have empty data directories and can't vote",
                MountFirst
                    + "If their old disks are lost, stop the empty nodes first, and "
                    + "then run 'raftctl recover' on the remaining data directories."
            ),
            (< 0, _) => new Finding(
                Severity.Critical,
                check,
                Node: null,
                $"{message}: writes and linearizable reads are unavailable",
                "Bring back the nodes that are down or stalled. Waiting for them loses no data."
            ),
            (0, 1) => new Finding(
                Severity.Note,
                check,
                Node: null,
                $"{message}: this is a single-node cluster, with no redundancy"
            ),
            (0, _) => new Finding(
                Severity.Warning,
                check,
                Node: null,
                $"{message}: one more failure stops all writes",
                "Bring back the nodes that are down, stalled or being rebuilt, before any maintenance."
            ),
            _ => new Finding(
                Severity.Good,
                check,
                Node: null,
                string.Create(CultureInfo.InvariantCulture, $"{message}: {spareVoters} more can fail")
            ),
        };
    }

    private static IEnumerable<Finding> Leader(IReadOnlyList<ExaminedNode> nodes)
    {
        const string check = "leader";
        if (nodes.All(node => node.View.Status is null))
        {
            yield break;
        }

        var leader = StatusReport.LeaderOf(nodes.Select(node => node.View.Status));
        if (leader is null)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                Node: null,
                "no reachable node is the leader",
                "A majority of the voters, and for a new cluster all of them, must be running and reach each other at "
                    + "their peer addresses. If those have changed, start the nodes with the new --members. With "
                    + "--failover manual, run 'raftctl failover' to elect a leader."
            );
            yield break;
        }

        yield return new Finding(
            Severity.Good,
            check,
            Node: null,
            $"{leader.Node} is the leader in term {leader.Term}"
        );
        foreach (
            var other in nodes.Where(node =>
                node.View is { Status: { } status, DiskFailure: null } && status.Leader?.Id != leader.Node
            )
        )
        {
            yield return new Finding(
                Severity.Warning,
                check,
                other.Name,
                $"does not recognize {leader.Node} as the leader; it follows "
                    + $"{other.View.Status!.Leader?.Id ?? "nobody"}",
                "If this persists, the leader can't reach this node: check its "
                    + "peer address and the network between them."
            );
        }
    }

    /// <summary>Reports broken links. A node that is down has its own finding, unless its name is the cause.</summary>
    private static IEnumerable<Finding> Links(IReadOnlyList<ExaminedNode> nodes) =>
        from node in nodes
        from peer in node.Report?.Peers ?? []
        where
            node.BrokenLinks(nodes).Contains(peer)
            || peer.LinkFailure?.EndsWith(MatchedPhrases.Unresolved, StringComparison.Ordinal) == true
        select new Finding(
            node.ElectsWith(peer.Id) ? Severity.Warning : Severity.Note,
            "link",
            node.Name,
            $"can't connect to {peer.Id}: {peer.LinkFailure}",
            $"An election may need this link. Check DNS on {node.Name}, and the firewall of {peer.Id}'s peer port."
        );

    /// <summary>
    /// Detects leaders of two clusters with the same id. A deposed leader that does not know it yet has the same
    /// incarnation as its successor, and lists it as a member.
    /// </summary>
    private static Finding? TwoLeaders(IReadOnlyList<ExaminedNode> nodes)
    {
        var leaders = nodes
            .Where(node => node.View.Status?.Role == "leader")
            .OrderBy(node => node.Report?.FirstWriteAt ?? node.Report?.LastWriteAt ?? DateTimeOffset.MaxValue)
            .ThenByDescending(node => node.View.Status!.Members.Count)
            .ToList();
        if (leaders is not [var older, .., var newer])
        {
            return null;
        }

        var areApart =
            leaders.Select(node => node.Report?.Incarnation).OfType<string>().Distinct().Count() > 1
            || newer.View.Status!.Members.All(member => member.Id != older.Name);
        return areApart
            ? new Finding(
                Severity.Critical,
                "leader",
                Node: null,
                $"{older.Name} and {newer.Name} both lead: {newer.Name} has started a second cluster",
                $"Leave {older.Name} and its followers running. Save what clients wrote to {newer.Name}, and restart "
                    + "it with an empty data directory and --join. See docs/runbooks/RaftClusterTwoLeaders.md."
            )
            : null;
    }

    /// <summary>
    /// Detects that a majority has restarted with empty folders and begun a new history, while other nodes still have
    /// the older one; null if not. This finding replaces the comparison of state hashes, whose advice to rebuild would
    /// destroy the older history.
    /// </summary>
    /// <remarks>
    /// Nodes with one history report the same time for its first write. For example, n1 and n2 lost their disks on
    /// Friday, and report a first write of that day. n3 reports one of Monday, so it has the older history.
    /// </remarks>
    private static Finding? TwoHistories(IReadOnlyList<ExaminedNode> nodes)
    {
        // A node has an older history if it knows a write from before the first write of another node.
        var latestFirstWrite = nodes.Max(node => node.Report?.FirstWriteAt);
        var older = nodes.Where(node => EarliestWrite(node) < latestFirstWrite).ToList();
        // The new history may have no write yet. The older one is then on the nodes that have writes and no leader.
        if (older is [] && nodes.Any(LeadsWithoutWrites))
        {
            older = [.. nodes.Where(node => EarliestWrite(node) is not null && node.View.Status!.Leader is null)];
        }

        var names = string.Join(", ", older.Select(node => node.Name));
        return older is []
            ? null
            : new Finding(
                Severity.Critical,
                "replicas",
                Node: null,
                $"the cluster's older data is still on {names}: a majority restarted with empty data directories",
                MountFirst
                    + "Otherwise, to keep the older data, stop all nodes and run 'raftctl recover' on the data "
                    + $"directories of {names}, and of surviving nodes that are down: it chooses the most "
                    + "complete one. To keep the newer data, move those directories aside."
            );

        // A data directory may have no record of the first write. Its last write is then the earliest that is known.
        static DateTimeOffset? EarliestWrite(ExaminedNode node) =>
            node.Report?.FirstWriteAt ?? node.Report?.LastWriteAt;

        // Whether a node leads a history without any write. It must have applied its whole log, or a write could still
        // be in there.
        static bool LeadsWithoutWrites(ExaminedNode node) =>
            node is { View.Status: { Role: "leader", Revision: 0 } ownStatus, Report: not null }
            && ownStatus.AppliedIndex == ownStatus.LastIndex
            && EarliestWrite(node) is null;
    }

    private static IEnumerable<Finding> Replicas(IReadOnlyList<ExaminedNode> nodes)
    {
        const string check = "replicas";
        var byRevision = nodes
            .Where(node => node.View.Status?.StateHash is not null)
            .GroupBy(node => node.View.Status!.Revision)
            .ToList();
        var differ = byRevision.Find(group => group.Select(node => node.View.Status!.StateHash).Distinct().Count() > 1);
        if (differ is not null)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                Node: null,
                $"at revision {differ.Key} the state hashes differ: "
                    + $"{string.Join(", ", differ.Select(node => $"{node.Name} {node.View.Status!.StateHash}"))}",
                "Stop writing, keep all data directories, and rebuild the node that "
                    + "differs from the others with --rebuild."
            );
        }
        else if (byRevision.Count > 0)
        {
            var largestGroup = byRevision.MaxBy(group => group.Count())!;
            yield return new Finding(
                Severity.Good,
                check,
                Node: null,
                largestGroup.Count() > 1
                    ? $"{largestGroup.Count()} nodes at revision {largestGroup.Key} have the same state hash"
                    : "state hashes were not compared, because no two nodes were at the same revision when "
                        + "queried; each node also checks its own against the leader's continuously"
            );
        }
    }

    private static IEnumerable<Finding> Clocks(IReadOnlyList<ExaminedNode> nodes)
    {
        const string check = "clock";
        var reporting = nodes.Where(node => node.Report is not null).ToList();
        if (reporting.Count == 0)
        {
            yield break;
        }

        var slowest = reporting.MinBy(node => node.ClockOffsetMs)!;
        var fastest = reporting.MaxBy(node => node.ClockOffsetMs)!;
        var apart = fastest.ClockOffsetMs - slowest.ClockOffsetMs;
        var uncertainty = fastest.UncertaintyMs + slowest.UncertaintyMs;
        var limit = reporting.Min(node => node.Report!.MaxClockSkewMs);
        var message =
            reporting.Count == 1
                ? $"the node's clock is {Ms(Math.Abs(reporting[0].ClockOffsetMs))} apart from this "
                    + $"machine's, give or take {Ms(reporting[0].UncertaintyMs)}"
                : $"the clocks of {slowest.Name} and {fastest.Name} are {Ms(apart)} apart, give or take "
                    + $"{Ms(uncertainty)}; the limit is {Ms(limit)} (--max-clock-skew)";
        // Judge only the part of the difference that measurement error can't explain.
        var certainSkew = reporting.Count == 1 ? 0 : Math.Max(0, apart - uncertainty);
        if (certainSkew >= limit)
        {
            yield return new Finding(
                Severity.Critical,
                check,
                Node: null,
                message,
                "Synchronize the clocks with NTP or chrony. Revision timestamps follow the majority of the "
                    + "clocks, and a node waits at startup if its clock is behind its latest revision."
            );
        }
        else if (certainSkew >= limit / 10)
        {
            // Warn early, from a tenth of the limit on.
            yield return new Finding(
                Severity.Warning,
                check,
                Node: null,
                message,
                "Check that NTP or chrony is running and synchronized on both nodes."
            );
        }
        else
        {
            yield return new Finding(Severity.Good, check, Node: null, message);
        }
    }

    private static IEnumerable<Finding> Versions(IReadOnlyList<ExaminedNode> nodes)
    {
        const string check = "version";
        var versions = nodes
            .Where(node => node.Report is not null)
            .GroupBy(node => $"{node.Report!.Version}, protocol {node.Report.Protocol}")
            .OrderBy(group => group.Key, StringComparer.Ordinal)
            .ToList();
        if (versions.Count > 1)
        {
            yield return new Finding(
                Severity.Warning,
                check,
                Node: null,
                string.Join(
                    "; ",
                    versions.Select(group => $"{string.Join(", ", group.Select(node => node.Name))}: {group.Key}")
                ),
                "This is normal during a rolling upgrade; otherwise upgrade all nodes to the same release."
            );
        }
        else if (versions.Count == 1)
        {
            yield return new Finding(Severity.Good, check, Node: null, $"all nodes run {versions[0].Key}");
        }

        if (UpgradeState.Of(nodes.Select(node => node.View)) is { } state && (state.IsUnfinished || state.IsBelowFloor))
        {
            yield return new Finding(Severity.Note, check, Node: null, state.Summary, state.Advice);
        }
    }

    internal static string Ms(double milliseconds) =>
        milliseconds switch
        {
            < 1000 => string.Create(CultureInfo.InvariantCulture, $"{milliseconds:0.##} ms"),
            < 3_600_000 => string.Create(CultureInfo.InvariantCulture, $"{milliseconds / 1000:0.##} s"),
            _ => string.Create(CultureInfo.InvariantCulture, $"{milliseconds / 3_600_000:0.##} h"),
        };
}
