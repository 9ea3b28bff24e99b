using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Fetches the nodes' answer to whether a member may be stopped, for all commands that use it.</summary>
internal static class RedundancyQuery
{
    /// <summary>How long a node may wait for unresponsive members, in addition to the usual timeout.</summary>
    private static readonly TimeSpan _surveyTime = TimeSpan.FromSeconds(2);

    /// <summary>Asks the nodes that have responded, the leader first.</summary>
    internal static Task<RedundancyInfo?> AskAsync(
        CommandContext context,
        RaftClusterClient client,
        IEnumerable<NodeView> views
    ) =>
        AskAsync(
            context,
            client,
            views
                .Where(view => view.Status is not null)
                .OrderBy(view => view.Status!.Role != "leader")
                .Select(view => view.Url)
        );

    /// <summary>Asks one node after the other, because in a rolling upgrade only some of them can answer.</summary>
    /// <returns>Null if all are of earlier releases. If none answers for another reason, that is the problem.</returns>
    internal static async Task<RedundancyInfo?> AskAsync(
        CommandContext context,
        RaftClusterClient client,
        IEnumerable<Uri> nodes
    )
    {
        RedundancyInfo? failure = null;
        foreach (var node in nodes)
        {
            try
            {
                if (
                    await client.GetRedundancyAsync(node, context.QueryTimeout + _surveyTime, context.Cancellation) is
                    { } info
                )
                {
                    return info;
                }
            }
            catch (RaftClusterException failed)
            {
                var unknown = new RedundancyIssue(
                    "unknown",
                    $"no node has reported the redundancy: {RootCause.Of(failed)}"
                );
                failure ??= new RedundancyInfo(Redundant: false, Degraded: true, [unknown], Members: []);
            }
        }

        return failure;
    }

    /// <summary>Finds the problems of sharded tables in a cluster whose nodes are all of earlier releases.</summary>
    internal static async Task<List<RedundancyIssue>> ReadPlacementsAsync(
        CommandContext context,
        RaftClusterClient client,
        ExaminedNode? leader
    )
    {
        List<RedundancyIssue> problems = [];
        foreach (var table in (leader?.Report?.Copies?.Placed ?? []).Select(placed => placed.Table))
        {
            try
            {
                var placement = await client.Tables.GetPlacementAsync(table, context.Cancellation);
                var fewest = Math.Min(
                    placement.N,
                    placement.Members.Sum(member => member.Partitions) / placement.Partitions
                );
                if (placement.Degraded > 0)
                {
                    problems.Insert(
                        0,
                        new(
                            "repairing",
                            Plural.Partitions(
                                placement.Degraded,
                                table,
                                "has lost a replica, and is not repaired yet",
                                "have lost a replica, and are not repaired yet"
                            ),
                            Table: table
                        )
                    );
                }
                else if (fewest < 3)
                {
                    problems.Add(
                        new("too-few-replicas", $"partitions of {table} have fewer than 3 replicas", Table: table)
                    );
                }
            }
            catch (RaftClusterException failed)
            {
                problems.Add(
                    new("unknown", $"the placement of {table} can't be read: {RootCause.Of(failed)}", Table: table)
                );
            }
        }

        return problems;
    }

    /// <summary>Says on standard error what the cluster lacks. Other output shows a missing leader or node.</summary>
    internal static async Task WarnAsync(CommandContext context, RedundancyInfo? info)
    {
        if (info is { Degraded: true, Problems: [{ Code: not "unknown" } first, ..] })
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: redundancy is reduced: {RowText.Printable(first.Detail)}. "
                    + "Stop no other node unless 'raftctl node can-stop' allows it."
            );
        }
    }
}
