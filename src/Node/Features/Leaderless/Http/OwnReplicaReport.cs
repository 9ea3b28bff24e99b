using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Leaderless;

internal static class OwnReplicaReport
{
    /// <summary>
    /// The state of this node's replicas of tables without a leader; null if there are no such tables, and no files
    /// with rows that it has set aside.
    /// </summary>
    public static OwnCopyBody? Of(HttpServices api, LeaderlessNode node)
    {
        if (node.Tables.Leaderless.Count == 0 && node.LostFiles.Length == 0)
        {
            return null;
        }

        var pendingHints = node.PendingHints;
        return new(
            node.IncompleteTables,
            api.Options.CompareEvery.TotalMilliseconds,
            Peers:
            [
                .. node.ComparisonAges.Select(peer => new CopyPeerBody(
                    peer.Node,
                    pendingHints.GetValueOrDefault(peer.Node),
                    ComparedAgoMs: Math.Round(peer.Age.TotalMilliseconds)
                )),
            ],
            Placed: ReadPlacedTables(api, node),
            node.LostFiles
        );
    }

    /// <summary>The status of each placed table. Only the leader reports it.</summary>
    private static PlacedBody[] ReadPlacedTables(HttpServices api, LeaderlessNode node)
    {
        if (api.Consensus.Leadership.Role != Role.Leader)
        {
            return [];
        }

        // A table that was just dropped has no report, and OfType skips that null.
        var reports = node.Tables.Placed.Select(node.Placement.Report).OfType<PlacementReport>();
        return
        [
            .. reports.Select(report => new PlacedBody(
                report.Table.Name,
                Unsettled: report.Moving + report.Waiting,
                report.IsPaused,
                [.. report.Warnings],
                report.CountUnavailable(ReachableMembers(api))
            )),
        ];
    }

    /// <summary>This node, and the members that responded to it within five election timeouts.</summary>
    private static HashSet<string> ReachableMembers(HttpServices api) =>
        [
            api.Options.Node,
            .. api
                .Consensus.Status.Members.Where(member => member.LastContact < 5 * api.Options.ElectionTimeout)
                .Select(member => member.Member.Id),
        ];
}
