using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Delivers hinted rows: rows on this node of partitions that it does not own. It sends them to all owners, and then
/// removes them here. Such rows come from standing in for an unreachable owner, from having owned the partition before
/// a move, or from coordinating a write that an owner missed. Sets of owners are bit masks, with one bit for each index
/// in the replica set. This file decides which partitions to deliver, and HintedRowDelivery.Sending.cs delivers one.
/// </summary>
/// <remarks>
/// For example, A, B and C own a partition, and D has stood in for C. While C is down, D sends the rows to A and B and
/// keeps them: a partial delivery. Once C responds, D sends them to all three, and removes them.
/// </remarks>
internal sealed partial class HintedRowDelivery(LeaderlessServices services)
{
    /// <summary>
    /// A partial delivery is repeated for new rows at most this often, because each scans the complete partition. It is
    /// only a fallback: <see cref="HintedHandoff"/> usually sends a missed write sooner.
    /// </summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(5);

    /// <summary>
    /// For each partition that was found empty, its write counter at that time. The replica raises that counter
    /// whenever it changes a row of the partition, so an empty one is not checked again until then.
    /// </summary>
    private readonly Dictionary<long, long> _emptyAtWriteCount = [];

    /// <summary>For each partition, the last delivery that reached only some of the owners.</summary>
    private readonly Dictionary<long, Delivery> _partialDeliveries = [];
    private volatile int _remainingPartitions;

    /// <summary>How many partitions still had hinted rows after the last pass.</summary>
    public int RemainingPartitions => _remainingPartitions;

    /// <summary>
    /// Serves <see cref="ReplicaRequestKind.HintedRows"/>: returns the last generation (the counter of tombstone
    /// sweeps) in which this replica had rows of a partition; see <see cref="GenerationOf"/>. A sweep keeps its
    /// tombstones while such a row could bring a deleted one back. A member's removal waits so that none is lost.
    /// </summary>
    public static ReplicaResponse Respond(LocalReplica replica, long partition) =>
        ReplicaResponse.WithRecord(
            BitConverter.GetBytes(replica.HasRows(partition) ? long.MaxValue : replica.LastRemovalGeneration(partition))
        );

    /// <summary>
    /// Reads a response of <see cref="Respond"/>: <see cref="long.MaxValue"/> if the replica has rows now, and -1 if it
    /// never had any.
    /// </summary>
    public static long GenerationOf(ReplicaResponse response) => BitConverter.ToInt64(response.Record.Span);

    /// <summary>Makes one pass over all placed tables. Only one may run at a time.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        var replica = services.Local.Open();
        var remaining = 0;

        // A probe tests whether a node responds. All partitions share them, so that a pass probes each node only once.
        var probes = new Dictionary<string, Task<ReplicaResponse?>>(StringComparer.Ordinal);
        foreach (var partition in services.Tables.Placed.SelectMany(Partitions.Of))
        {
            // The counter is read before the rows, so a write in between causes another check.
            var writeCount = replica.WriteCountOf(partition);
            var replicaSet = services.ReplicasOf(partition);
            if (!NeedsCheck(partition, replicaSet, writeCount))
            {
                continue;
            }

            if (!replica.HasRows(partition))
            {
                _emptyAtWriteCount[partition] = writeCount;
                _partialDeliveries.Remove(partition);
                continue;
            }

            var reached = await ProbeOwnersAsync(replicaSet, probes, stop).ConfigureAwait(false);
            var allOwners = ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);
            var reachedAll = reached == allOwners;

            // This is only the plan. Its timestamp is set below, if it is carried out.
            var delivery = new Delivery(replicaSet.Version, reached, writeCount, At: 0);

            // Whether the reached owners now have all rows. If those are all owners, the rows are also removed here.
            var isDelivered = false;
            if (IsDue(partition, delivery))
            {
                isDelivered = await DeliverAsync(replica, partition, replicaSet, reached, stop).ConfigureAwait(false);
            }

            // After a partial delivery the rows stay here. Remember it, so that each pass does not repeat it.
            if (isDelivered && !reachedAll)
            {
                _partialDeliveries[partition] = delivery with { At = services.Time.GetTimestamp() };
            }

            var areRowsRemoved = isDelivered && reachedAll;
            remaining += areRowsRemoved ? 0 : 1;
        }

        _remainingPartitions = remaining;
        PruneDroppedTables();
    }

    /// <summary>Whether this node may have hinted rows of a partition that it is allowed to send.</summary>
    private bool NeedsCheck(long partition, ReplicaSet replicaSet, long writeCount)
    {
        var isOwner = replicaSet.LocalIndex >= 0;
        var isDropped = replicaSet.Nodes.IsEmpty;
        var isStillEmpty = _emptyAtWriteCount.TryGetValue(partition, out var emptyAt) && emptyAt == writeCount;
        if (isOwner || isDropped || isStillEmpty)
        {
            return false;
        }

        // If the table has continued without this disk (--accept-loss), its rows may have been deleted meanwhile, and
        // must not be sent.
        return !services.Abandoned.Blocks(StorageKeys.TableOf(partition));
    }

    private void PruneDroppedTables()
    {
        foreach (var gone in _emptyAtWriteCount.Keys.Concat(_partialDeliveries.Keys).Where(IsGone).ToList())
        {
            _emptyAtWriteCount.Remove(gone);
            _partialDeliveries.Remove(gone);
        }
    }

    private bool IsGone(long partition) => services.Tables.IsGone(StorageKeys.TableOf(partition));

    /// <summary>
    /// Whether a delivery can achieve more than the last partial one: the owners or the reachable ones have changed, or
    /// there are new rows.
    /// </summary>
    private bool IsDue(long partition, Delivery planned)
    {
        // No owner is reachable.
        if (planned.Reached == 0)
        {
            return false;
        }

        if (!_partialDeliveries.TryGetValue(partition, out var last))
        {
            return true;
        }

        var hasOtherTargets = last.SetVersion != planned.SetVersion || last.Reached != planned.Reached;
        var hasNewRows = last.WriteCount != planned.WriteCount;
        return hasOtherTargets || (hasNewRows && services.Time.GetElapsedTime(last.At) >= _retryDelay);
    }

    /// <summary>
    /// One delivery of a partition: the version of its replica set, the mask of the owners that were reached, its write
    /// counter, and the timestamp.
    /// </summary>
    private readonly record struct Delivery(long SetVersion, ulong Reached, long WriteCount, long At);
}
