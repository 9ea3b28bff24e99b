using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs background jobs on the partitions of placed tables, and this part does the work of one job. A table's
/// layout lists the disks that own (store) each partition, and a replica set is that list for one partition. Both kinds
/// of job compare this node's rows of a partition with some of its owners (the sources), and copy those that differ:
/// <list type="bullet">
/// <item>A fill does it when the partition moves to this node. The move can't complete before that, or reads of this
/// node would miss the older rows.</item>
/// <item>A repair does it for an operator, so that all owners end with the same rows.</item>
/// </list>
/// <c>sources</c> is always a bit mask over the indexes in the replica set. <c>_stopping</c> is cancelled when the node
/// stops, and <c>_emptyResult</c> is a finished result with all counts 0.
/// </content>
internal sealed partial class PartitionJobs
{
    /// <summary>
    /// Fetches a partition's rows for a move; null if that fails, or the move has ended.
    /// </summary>
    /// <remarks>
    /// Clients keep writing, so <see cref="CompareAsync"/> sends each source a fence before it reads it: a request to
    /// store the layout with the move, and to finish its pending writes. A write from before the fence is then among
    /// the fetched rows. A later writer learns of the move from the source's response, and writes to this node too.
    /// </remarks>
    private async Task<ComparisonResult?> FillAsync(long partition, long layoutVersion, ulong sources)
    {
        // This node stores the layout with the move too, before it fetches any row.
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition));
        var replicaSet = services.ReplicasOf(partition);

        var result = IsStillMovingHere(replicaSet, layoutVersion)
            ? await CompareAsync(partition, replicaSet, sources, services.MoveRateLimit)
            : null;
        services.Metrics.Moved.Add(result is null ? 0 : 1);
        return result;
    }

    /// <summary>
    /// Whether the move that started in <paramref name="layoutVersion"/> is still running, and includes this node. A
    /// replica set has the version of the last layout that changed its partition.
    /// </summary>
    private static bool IsStillMovingHere(ReplicaSet replicaSet, long layoutVersion) =>
        replicaSet.Version == layoutVersion && replicaSet.IncludesThisNode;

    /// <summary>
    /// Compares a partition with its other owners until all have the same rows; null if one does not respond.
    /// </summary>
    private async Task<ComparisonResult?> RepairAsync(long partition, ulong sources)
    {
        var replicaSet = services.ReplicasOf(partition);
        var first = await CompareAsync(partition, replicaSet, sources, rateLimit: null);

        // The comparison has failed (null), or found nothing that this node could pass on.
        if (first is not { Fetched: > 0 })
        {
            return first;
        }

        // The owners are compared one after the other. So the first may lack rows that were fetched from the last,
        // and a second pass sends it those.
        if (await CompareAsync(partition, replicaSet, sources, rateLimit: null) is not { } second)
        {
            return null;
        }

        // Both passes cover the same rows, so only the fetched and the sent ones are added up.
        return first.Value.Plus(second) with
        {
            Rows = second.Rows,
        };
    }

    /// <summary>
    /// Fences each owner in the mask <paramref name="sources"/> with this node's layout, and exchanges the rows that
    /// differ with it. Returns null if one does not respond with the disk that the layout names, or the owners change.
    /// </summary>
    private async Task<ComparisonResult?> CompareAsync(
        long partition,
        ReplicaSet replicaSet,
        ulong sources,
        TokenBucket? rateLimit
    )
    {
        var total = _emptyResult;
        var stop = _stopping.Token;
        foreach (var (at, node) in replicaSet.Nodes.Index())
        {
            var isSource = (sources & (1ul << at)) != 0;
            if (!isSource || at == replicaSet.LocalIndex)
            {
                continue;
            }

            var fence = services.Layouts.FenceRequest(StorageKeys.TableOf(partition));
            var responses = await services.Peers.RequestAllAsync(node, [fence], stop);
            if (responses is not [var fenced] || !replicaSet.IsFromExpectedDisk(at, fenced))
            {
                return null;
            }

            // The comparison ends unfinished if that node gets another disk, or the partition gets other owners.
            var comparison = new ReplicaComparison(services, node, rateLimit)
            {
                Disk = fenced.Disk,
                ReplicaSetVersion = replicaSet.Version,
            };
            var result = await comparison.RunAsync(partition, stop);
            if (!result.IsFinished)
            {
                return null;
            }

            // Each comparison covers the same rows, so their number is not added up.
            total = total.Plus(result) with
            {
                Rows = Math.Max(total.Rows, result.Rows),
            };
        }

        return total;
    }
}
