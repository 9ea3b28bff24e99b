using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Delivers hinted rows: rows on this node of partitions that it does not own. It sends them to all owners, and then
/// removes them here. Such rows come from standing in for an unreachable owner, from having owned the partition before
/// a move, or from coordinating a write that an owner missed. Sets of owners are bit masks, with one bit for each index
/// in the replica set. This file decides which partitions to deliver, and HintedRowDelivery.Sending.cs delivers one.
/// </summary>
internal sealed partial class HintedRowDelivery(LeaderlessServices services)
{
    /// <summary>
    /// While an owner is unreachable, the others get new hinted rows at this interval. In-memory hints are usually
    /// faster.
    /// </summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromSeconds(5);

    /// <summary>
    /// For each partition that was found empty, its write counter at that time. It is not checked again until that
    /// changes.
    /// </summary>
    private readonly Dictionary<long, long> _emptyAtWriteCount = [];

    /// <summary>For each partition, the last delivery that reached only some of the owners.</summary>
    private readonly Dictionary<long, Delivery> _partialDeliveries = [];
    private volatile int _remainingPartitions;

    /// <summary>How many partitions still had hinted rows after the last pass.</summary>
    public int RemainingPartitions => _remainingPartitions;

    /// <summary>
    /// Serves <see cref="ReplicaRequestKind.HintedRows"/>: returns the last generation (the counter of tombstone
    /// sweeps) in which this replica had rows of a partition. A tombstone sweep and a member's removal wait for such
    /// rows.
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

        // The probes are shared by all partitions, so that a pass probes each node only once.
        var probes = new Dictionary<string, Task<ReplicaResponse?>>(StringComparer.Ordinal);
        foreach (var partition in services.Tables.Placed.SelectMany(Partitions.Of))
        {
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

            // This is only the plan. Its timestamp is set below, if it is carried out.
            var delivery = new Delivery(replicaSet.Version, reached, writeCount, At: 0);
            var reachedAll = delivery.Reached == ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);

            // Whether the reached owners now have all rows.
            var isDelivered = false;
            if (IsDue(partition, delivery))
            {
                isDelivered = await DeliverAsync(replica, partition, replicaSet, reached, stop).ConfigureAwait(false);
            }

            // The rows stay here until all owners have them. Remember the delivery, so that each pass does not repeat
            // it.
            if (isDelivered && !reachedAll)
            {
                _partialDeliveries[partition] = delivery with { At = services.Time.GetTimestamp() };
            }

            remaining += isDelivered && reachedAll ? 0 : 1;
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

        // The rows of a disk that the table has abandoned (--accept-loss) must stay out of it.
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

        if (
            !_partialDeliveries.TryGetValue(partition, out var last)
            || last.SetVersion != planned.SetVersion
            || last.Reached != planned.Reached
        )
        {
            return true;
        }

        return last.WriteCount != planned.WriteCount && services.Time.GetElapsedTime(last.At) >= _retryDelay;
    }

    /// <summary>
    /// One delivery of a partition: the version of its replica set, the mask of the owners that were reached, its write
    /// counter, and the timestamp.
    /// </summary>
    private readonly record struct Delivery(long SetVersion, ulong Reached, long WriteCount, long At);
}
