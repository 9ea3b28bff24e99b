using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Delivers hinted rows: rows on this node of partitions that it does not own. It sends them to all owners, and then
/// removes them here. Such rows come from standing in for an unreachable owner, from having owned the partition before
/// a move, or from coordinating a write that an owner missed. Sets of owners are bit masks, with one bit for each index
/// in the replica set.
/// </summary>
internal sealed class HintedRowDelivery(LeaderlessServices services)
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
    private readonly Dictionary<long, Attempt> _partialDeliveries = [];
    private volatile int _remainingPartitions;

    /// <summary>How many partitions still had hinted rows after the last pass.</summary>
    public int RemainingPartitions => _remainingPartitions;

    /// <summary>
    /// Serves <see cref="ReplicaRequestKind.HintedRows"/>: returns the last sweep generation in which this replica had
    /// rows of a partition. A tombstone sweep and a member's removal wait for such rows.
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
        var disks = new Dictionary<string, Task<ReplicaResponse?>>(StringComparer.Ordinal);
        foreach (var partition in services.Tables.Placed.SelectMany(Partitions.Of))
        {
            var writes = replica.WritesIn(partition);
            var replicaSet = services.ReplicasOf(partition);
            var isOwner = replicaSet.LocalIndex >= 0;
            var isDropped = replicaSet.Nodes.IsEmpty;
            var isStillEmpty = _emptyAtWriteCount.GetValueOrDefault(partition, -1) == writes;
            if (isOwner || isDropped || isStillEmpty || services.Abandoned.Blocks(StorageKeys.TableOf(partition)))
            {
                continue;
            }

            if (!replica.HasRows(partition))
            {
                _emptyAtWriteCount[partition] = writes;
                _partialDeliveries.Remove(partition);
                continue;
            }

            var reached = await ProbeOwnersAsync(replicaSet, disks, stop).ConfigureAwait(false);
            var attempt = new Attempt(replicaSet.Version, reached, writes, At: 0);
            var reachedAll = attempt.Reached == ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);
            var isDone = false;
            if (IsDue(partition, attempt))
            {
                isDone = await DeliverAsync(replica, partition, replicaSet, reached, stop).ConfigureAwait(false);
            }

            // The rows stay here until all owners have them. Remember the delivery, so that each pass does not repeat
            // it.
            if (isDone && !reachedAll)
            {
                _partialDeliveries[partition] = attempt with { At = services.Time.GetTimestamp() };
            }

            remaining += isDone && reachedAll ? 0 : 1;
        }

        _remainingPartitions = remaining;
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
    private bool IsDue(long partition, Attempt now)
    {
        if (now.Reached == 0)
        {
            return false;
        }

        if (
            !_partialDeliveries.TryGetValue(partition, out var last)
            || last.SetVersion != now.SetVersion
            || last.Reached != now.Reached
        )
        {
            return true;
        }

        return last.Writes != now.Writes && services.Time.GetElapsedTime(last.At) >= _retryDelay;
    }

    /// <summary>
    /// Returns the mask of the owners that respond with the disk that the layout names. <paramref name="disks"/> caches
    /// the probes, so that a pass probes each node once.
    /// </summary>
    private async Task<ulong> ProbeOwnersAsync(
        ReplicaSet replicaSet,
        Dictionary<string, Task<ReplicaResponse?>> disks,
        CancellationToken stop
    )
    {
        foreach (var node in replicaSet.Nodes.Where(node => node != services.Options.Node && !disks.ContainsKey(node)))
        {
            disks[node] = services.Peers.RequestAsync(
                node,
                ReplicaRequest.ForTable(ReplicaRequestKind.Disk, 0),
                PeerChannel.CopyReads
            );
        }

        var reached = 0ul;
        foreach (var (at, node) in replicaSet.Nodes.Index().Where(one => one.Item != services.Options.Node))
        {
            var response = await disks[node].WaitAsync(stop).ConfigureAwait(false);
            reached |=
                response is { IsAccepted: true } reply && DiskReply.Of(reply).Id == replicaSet.Disks[at]
                    ? 1ul << at
                    : 0;
        }

        return reached;
    }

    /// <summary>
    /// Sends a partition's rows to the reached owners, page by page. If those are all of its owners, it also removes
    /// each page here. It stops early if the owners change.
    /// </summary>
    /// <returns>Whether the reached owners have all rows.</returns>
    private async Task<bool> DeliverAsync(
        LocalReplica replica,
        long partition,
        ReplicaSet replicaSet,
        ulong reached,
        CancellationToken stop
    )
    {
        Invariant.Holds(replicaSet.LocalIndex < 0, "an owner never delivers its own partition as hinted rows");
        var targets = Enumerable.Range(0, replicaSet.Nodes.Length).Where(at => (reached & (1ul << at)) != 0);
        var reachesAll = reached == ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);
        var remaining = StorageKeyRange.Of(partition);
        while (!remaining.IsEmpty && services.ReplicasOf(partition).Version == replicaSet.Version)
        {
            var generation = services.Gossip.State.Generation;
            var page = ReplicaPage.Read(replica, remaining);
            var delivered = await Task.WhenAll(
                    targets.Select(at => SendRowsAsync(replicaSet, at, page.Rows, generation, stop))
                )
                .ConfigureAwait(false);
            if (delivered.Contains(false))
            {
                return false;
            }

            if (reachesAll && page.Rows.Count > 0)
            {
                await RemoveAsync(replica, partition, replicaSet.Version, page.Rows).ConfigureAwait(false);
            }

            remaining = remaining.After(page.Range);
            await services.MoveRateLimit.PaceAsync(page.Bytes, stop).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>
    /// Sends the owner with the index <paramref name="at"/> those of the rows that it lacks, and returns whether it now
    /// has them all.
    /// </summary>
    private async Task<bool> SendRowsAsync(
        ReplicaSet replicaSet,
        int at,
        IReadOnlyList<StoredReplicaRow> rows,
        long generation,
        CancellationToken stop
    )
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DropUndelivered))
        {
            return true;
        }
#endif
        var losses = services.Gossip.State.Losses;
        // First find out which records the owner already has.
        var reads = rows.Select(row => ReplicaRequest.Read(row.StorageKey, row.Record));
        var remote = await services
            .Peers.RequestAllAsync(replicaSet.Nodes[at], reads, stop, keepsRecords: false)
            .ConfigureAwait(false);

        // Fail if another disk than the layout's responds, or if this disk may have been abandoned: these responses may
        // be the first to report that.
        if (
            remote is null
            || !Array.TrueForAll(remote, response => replicaSet.IsFromExpectedDisk(at, response))
            || services.Abandoned.BlocksAny
            || !losses.Equals(services.Gossip.State.Losses)
        )
        {
            return false;
        }

        var writes = rows.Where((_, number) => remote[number].Kind != ReplicaResponseKind.Same)
            .Select(row => ReplicaRequest.Write(row.StorageKey, row.Record, generation));
        var stored = await services.Peers.RequestAllAsync(replicaSet.Nodes[at], writes, stop).ConfigureAwait(false);
        services.Metrics.HandoffRepairs.Add(stored?.Length ?? 0);
        return stored is not null && Array.TrueForAll(stored, response => replicaSet.IsFromExpectedDisk(at, response));
    }

    /// <summary>
    /// Removes delivered rows from this node. Two things are stored first, so that they survive a crash. The layout
    /// keeps this node from acting as an owner of rows that it no longer has. The record of the removal gives the
    /// partition a new origin (writer id), because an origin must still have all its earlier writes. It also lets a
    /// tombstone sweep learn that this node had hinted rows in this generation.
    /// </summary>
    private async Task RemoveAsync(
        LocalReplica replica,
        long partition,
        long setVersion,
        IReadOnlyList<StoredReplicaRow> rows
    )
    {
        var generation = services.Gossip.State.Generation;
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition)).ConfigureAwait(false);
        await replica.RecordRemovalAsync(partition, generation).ConfigureAwait(false);
        // An empty record removes the row. A row stays if it, the owners or the sweep generation have changed
        // meanwhile.
        await replica
            .ApplyAsync([
                .. rows.Select(row => new ReplicaWrite(
                    row.StorageKey,
                    stored =>
                        stored.Span.SequenceEqual(row.Record)
                        && services.ReplicasOf(partition).Version == setVersion
                        && services.Gossip.State.Generation == generation
                            ? default
                            : stored
                )),
            ])
            .ConfigureAwait(false);
    }

    /// <summary>
    /// One delivery of a partition: the version of its replica set, the mask of the owners that were reached, its write
    /// counter, and the timestamp.
    /// </summary>
    private readonly record struct Attempt(long SetVersion, ulong Reached, long Writes, long At);
}
