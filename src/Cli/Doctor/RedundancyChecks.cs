using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The doctor's checks of what the cluster can survive: the loss of a node, and of a zone.</summary>
internal static class RedundancyChecks
{
    private const string Check = "redundancy";
    private const string Wait = "Stop no other node until 'raftctl node can-stop' allows it.";

    internal static IEnumerable<Finding> Of(IReadOnlyList<ExaminedNode> nodes, RedundancyInfo? info) =>
        [
            .. info is { Redundant: true }
                ? [new Finding(Severity.Good, Check, Node: null, "any one node can be stopped")]
                : (info?.Problems ?? []).Select(problem => FindingOf(problem, nodes)).OfType<Finding>(),
            .. Zones(nodes, info),
        ];

    internal static string? ZoneOf(string id, IReadOnlyList<ExaminedNode> nodes, RedundancyInfo? info) =>
        info?.Members.FirstOrDefault(one => one.Id == id)?.Zone
        ?? nodes.FirstOrDefault(node => node.Name == id)?.Report?.Options.GetValueOrDefault("zone");

    private static Finding? FindingOf(RedundancyIssue problem, IReadOnlyList<ExaminedNode> nodes)
    {
        var placement = $"See 'raftctl table placement {problem.Table}'.";
        return problem.Code switch
        {
            // Other checks report these, with their causes.
            "member-unavailable" or "link-down" or "disk-low" or "too-few-voters" => null,
            "replica-incomplete"
                when nodes.Any(node => node.Name == problem.Node && node.Report?.Copies?.Incomplete > 0) => null,
            "repairing" => new(Severity.Critical, Check, Node: null, problem.Detail, $"{Wait} {placement}"),
            "under-replicated" => new(Severity.Warning, Check, Node: null, problem.Detail, $"{Wait} {placement}"),
            "replacing" or "replica-incomplete" => new(Severity.Warning, Check, problem.Node, problem.Detail, Wait),
            _ => new(Severity.Note, Check, problem.Node, problem.Detail),
        };
    }

    /// <summary>Reports a zone without which the voters have no quorum.</summary>
    private static IEnumerable<Finding> Zones(IReadOnlyList<ExaminedNode> nodes, RedundancyInfo? info)
    {
        var status = (ExaminedNode.LeaderOf(nodes) ?? nodes.FirstOrDefault(node => node.View.Status is not null))
            ?.View
            .Status;
        var members = (status?.Members ?? []).Where(member => !member.Replica).ToList();
        var voters = members.FindAll(member => member.Role == "voter");

        // A cluster in one zone may be meant to be, so it does not change the exit code.
        var hasSeveral =
            members.Select(member => ZoneOf(member.Id, nodes, info)).OfType<string>().Distinct().Count() > 1;
        return from zone in voters.GroupBy(voter => ZoneOf(voter.Id, nodes, info), voter => voter.Id)
            let count = zone.Count()
            where zone.Key is not null && count > 1 && 2 * count >= voters.Count
            select new Finding(
                hasSeveral && 2 * count > voters.Count ? Severity.Warning : Severity.Note,
                "zones",
                Node: null,
                $"the zone {zone.Key} has {count} of the {voters.Count} voters ({string.Join(", ", zone)}): "
                    + "the cluster loses its quorum if that zone fails",
                "Spread the voters over three zones, with 'raftctl member promote' and 'raftctl member demote'."
            );
    }
}
