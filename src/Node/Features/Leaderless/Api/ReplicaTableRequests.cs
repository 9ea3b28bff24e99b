using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Serves the operator's requests about all replicas of a table without a leader: listing their state, and comparing
/// them.
/// </summary>
internal static class ReplicaTableRequests
{
    /// <summary>Responds with the state of each node's replica.</summary>
    public static ValueTask ListAsync(RequestContext request, string name) =>
        RunAsync(
            request,
            Right.Read,
            name,
            async (node, table) =>
                new ReplicasListed(name, node.PendingHints, await node.Admin.GetStatisticsAsync(table, request.Aborted))
        );

    /// <summary>
    /// Compares the replicas, and sends each one the rows that it lacks. With <paramref name="acceptsLoss"/>, the
    /// replicas that respond then count as complete, although other disks were lost.
    /// </summary>
    public static ValueTask CompareAsync(RequestContext request, string name, bool acceptsLoss)
    {
        // For a placed table, accepting a loss changes the owners of partitions, which only the leader can do.
        if (acceptsLoss && RequestRouter.Leaderless(request.Node, name) is { } placed && Partitions.IsPlaced(placed))
        {
            return PlacementRequests.AcceptLossAsync(request, placed);
        }

        return RunAsync(
            request,
            Right.Admin,
            name,
            async (node, table) =>
            {
                if (acceptsLoss && await request.Node.AccessProof.CheckAsync(request, table, writes: true) is { } why)
                {
                    return new Result.Rejected(why);
                }

                // A table that this node did not know above may turn out to be placed. It is then only compared.
                var comparisons =
                    acceptsLoss && !Partitions.IsPlaced(table)
                        ? await node.Admin.AcceptLossAsync(table, request.Aborted)
                        : await node.Admin.CompareAsync(table, request.Aborted);
                return new ReplicasCompared(name, comparisons);
            }
        );
    }

    /// <summary>
    /// Checks the caller's right, finds the table, and responds with the result of <paramref name="act"/>.
    /// </summary>
    private static async ValueTask RunAsync(
        RequestContext request,
        Right right,
        string name,
        Func<LeaderlessNode, Table, Task<Result>> act
    )
    {
        if (RequestAccess.CheckRight(request, right) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        // If this node knows no such table without a leader, it may have just been created. So catch up with the
        // leader, and look again.
        var table = RequestRouter.Leaderless(request.Node, name) ?? await RequestRouter.FindNewestAsync(request, name);
        if (table is null)
        {
            await request.RespondAsync(new Result.Rejected(TableChecks.Absent(name)));
        }
        else if (table.Definition.Leaderless is null)
        {
            await request.RespondAsync(new Result.Rejected(HasLeader(name)));
        }
        else
        {
            await request.RespondAsync(await act(request.Node.Get<LeaderlessNode>(), table));
        }
    }

    private static Problem HasLeader(string name) =>
        Problem.Malformed(
            "table",
            $"{name} has a leader, so the Raft log keeps its replicas identical: this request applies only to "
                + "leaderless tables"
        );
}
