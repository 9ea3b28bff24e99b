using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the operators' commands on all replicas. This part is <c>--accept-loss</c> for a table that all
/// voters store: an operator lets it continue although disks are gone. A replica that may lack acknowledged writes is
/// incomplete, and counts for no read until enough complete ones have refilled it. If too few are left, reads would
/// fail forever. This merges the rows of all that respond, by <see cref="CompareAsync"/>, and then declares them
/// complete. <c>server</c> sends a request to any replica, including this node's, and returns null if it fails.
/// </content>
internal sealed partial class ReplicaAdmin
{
    /// <summary>
    /// Makes the responding replicas equal, and declares them complete: an operator accepts that the writes on lost
    /// disks are gone.
    /// </summary>
    /// <returns>
    /// The comparison with each other replica. It counts as finished only if that one is now complete.
    /// </returns>
    public async Task<(string Node, ComparisonResult Result)[]> AcceptLossAsync(Table table, CancellationToken stop)
    {
        // The lost disks may return with rows that no replica knows. So for a while, a delete leaves a tombstone even
        // if it finds no row.
        services.Gossip.ExpectReturningRows();
        var results = await CompareAsync(table, stop);
        await AbandonSilentDisksAsync(table, results, stop);
        ReplicaRequest[] accept = [ReplicaRequest.ForTable(ReplicaRequestKind.AcceptLoss, table.Created)];
        foreach (var (at, (node, result)) in results.Index())
        {
            // Only a replica that now has all rows may be declared complete. After a one-way comparison it has not,
            // because it rejected the rows that it was sent.
            var isDone = false;
            if (result is { IsFinished: true, IsOneWay: false })
            {
                isDone = await server.RequestAsync(node, accept, stop) is not null;
            }

            results[at].Result = result with { IsFinished = isDone };
        }

        // This node has fetched the rows of all that responded, so its own replica is complete too.
        await server.RequestAsync(services.Options.Node, accept, stop);
        return results;
    }

    /// <summary>
    /// Abandons the disks that do not respond: if one returns, its node moves its rows to a file instead of merging
    /// them (<see cref="AbandonedRows"/>). That is not needed if the responding replicas are certain to have every
    /// write that a majority acknowledged.
    /// </summary>
    private async Task AbandonSilentDisksAsync(
        Table table,
        (string Node, ComparisonResult Result)[] results,
        CancellationToken stop
    )
    {
        if (OverlapEveryMajority(table, results))
        {
            return;
        }

        // A comparison can also fail with a node that is alive, so probe each once more.
        ReplicaRequest[] probe = [ReplicaRequest.ForTable(ReplicaRequestKind.Read, table.Created)];
        foreach (var (node, _) in results.Where(other => !other.Result.IsFinished))
        {
            if (await server.RequestAsync(node, probe, stop, PeerChannel.CopyReads) is null)
            {
                // This abandons the node's disk: the record of the loss spreads to all members by gossip.
                services.Gossip.ExpectReturningRows(AcceptedLoss.Of(services.Options.Environment, table.Created, node));
            }
        }

        LossWarnings.Accepted(services.Logger, table.Name);
    }

    /// <summary>
    /// Whether the compared replicas that have lost no writes, including this node's, overlap every majority: 2 of 3,
    /// or 3 of 5.
    /// </summary>
    private bool OverlapEveryMajority(Table table, (string Node, ComparisonResult Result)[] results)
    {
        var members = services.Gossip.Membership;
        var usableOthers = results.Count(other =>
            other.Result is { IsFinished: true, Completeness: not Completeness.Incomplete }
        );
        var isVoter = members.LocalIndex >= 0;
        var isLocalUsable = isVoter && !services.Local.IsIncomplete(table.Created);
        var usable = usableOthers + (isLocalUsable ? 1 : 0);
        return usable > members.Nodes.Length - members.Majority;
    }
}
