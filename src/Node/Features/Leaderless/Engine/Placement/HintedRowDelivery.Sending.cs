using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class delivers hinted rows: rows that this node has of partitions that other members own, as when it has stored
/// a write for an unreachable owner. This part delivers one partition. It probes the owners, sends them the rows, and
/// removes the rows here once all owners have them. Rows that stayed would block this node's removal, and the removal
/// of tombstones. The replica set lists the owners, each with the id of the disk to which the partition is assigned,
/// and its <c>Version</c> rises when they change. A subset of the owners is a bit mask over their indexes.
/// <para>
/// A hinted row may be older than a delete, and must not arrive after the delete's tombstone is gone. The generation
/// prevents that: a counter that rises with each sweep of tombstones. Owners reject a row that was read in too old a
/// generation, and a sweep waits if some node has had hinted rows in a recent one.
/// </para>
/// </content>
internal sealed partial class HintedRowDelivery
{
    /// <summary>
    /// Returns the mask of the owners that respond with the disk that the layout names. <paramref name="probes"/>
    /// caches the probes, so that a pass probes each node once.
    /// </summary>
    private async Task<ulong> ProbeOwnersAsync(
        ReplicaSet replicaSet,
        Dictionary<string, Task<ReplicaResponse?>> probes,
        CancellationToken stop
    )
    {
        // Start all probes before awaiting any. An owner with this node's own name is a disk that this node has lost,
        // so it is skipped, and stays unreached.
        foreach (var node in replicaSet.Nodes.Where(node => node != services.Options.Node && !probes.ContainsKey(node)))
        {
            // The request asks only for the node's disk, so it names no table.
            probes[node] = services.Peers.RequestAsync(
                node,
                ReplicaRequest.ForTable(ReplicaRequestKind.Disk, ReplicaRequest.NoTable),
                PeerChannel.CopyReads
            );
        }

        var reached = 0ul;
        foreach (var (ownerIndex, node) in replicaSet.Nodes.Index().Where(owner => owner.Item != services.Options.Node))
        {
            var response = await probes[node].WaitAsync(stop);
            if (response is { IsAccepted: true } reply && DiskReply.Of(reply).Id == replicaSet.Disks[ownerIndex])
            {
                reached |= 1ul << ownerIndex;
            }
        }

        return reached;
    }

    /// <summary>
    /// Sends a partition's rows to the reached owners, page by page. If those are all of its owners, it also removes
    /// each page here. It stops early if the owners change.
    /// </summary>
    /// <returns>False if a page could not be delivered to one of the reached owners.</returns>
    private async Task<bool> DeliverAsync(
        LocalReplica replica,
        long partition,
        ReplicaSet replicaSet,
        ulong reached,
        CancellationToken stop
    )
    {
        Expect.That(!replicaSet.IncludesThisNode, "an owner never delivers its own partition as hinted rows");

        // The indexes of the reached owners.
        var targets = Enumerable
            .Range(0, replicaSet.Nodes.Length)
            .Where(ownerIndex => (reached & (1ul << ownerIndex)) != 0);
        var reachesAll = reached == ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);
        var remaining = StorageKeyRange.Of(partition);
        while (!remaining.IsEmpty && services.ReplicasOf(partition).Version == replicaSet.Version)
        {
            // Note the generation before the rows are read. Each write names it, and is rejected if that is too old.
            var readAt = services.BeginRead();
            var page = ReplicaPage.Read(replica, remaining);
            var delivered = await Task.WhenAll(
                targets.Select(ownerIndex => SendRowsAsync(replicaSet, ownerIndex, page.Rows, readAt, stop))
            );
            if (delivered.Contains(false))
            {
                return false;
            }

            if (reachesAll && page.Rows.Count > 0)
            {
                await RemoveAsync(replica, partition, replicaSet.Version, page.Rows);
            }

            // Deliveries share the rate limit of moves.
            remaining = remaining.After(page.Range);
            await services.MoveRateLimit.PaceAsync(page.Bytes, stop);
        }

        return true;
    }

    /// <summary>Sends one owner those of the rows that it lacks, and returns whether it now has them all.</summary>
    private async Task<bool> SendRowsAsync(
        ReplicaSet replicaSet,
        int ownerIndex,
        IReadOnlyList<StoredReplicaRow> rows,
        ReadPoint readAt,
        CancellationToken stop
    )
    {
#if CHAOS
        // A deliberate bug, which the chaos tests must detect: rows count as delivered without being sent.
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DropUndelivered))
        {
            return true;
        }
#endif

        // First find out which records the owner already has. Each read carries the hash of the local record, and the
        // owner responds with Same if its own matches. Its other records are not needed. Null means a failed request.
        var reads = rows.Select(row => ReplicaRequest.Read(row.StorageKey, known: row.Record));
        var comparisons = await services.Peers.RequestAllAsync(
            replicaSet.Nodes[ownerIndex],
            reads,
            stop,
            keepsRecords: false
        );
        if (comparisons is null || !AreFromExpectedDisk(comparisons))
        {
            return false;
        }

        var writes = rows.Where((_, number) => comparisons[number].Kind != ReplicaResponseKind.Same)
            .Select(row => ReplicaRequest.Write(row.StorageKey, row.Record, readAt));
        var stored = await services.Peers.RequestAllAsync(replicaSet.Nodes[ownerIndex], writes, stop);
        services.Metrics.HandoffRepairs.Add(stored?.Length ?? 0);
        return stored is not null && AreFromExpectedDisk(stored);

        // An owner that responds with another disk than the layout names has lost its rows, and does not count.
        bool AreFromExpectedDisk(ReplicaResponse[] responses) =>
            Array.TrueForAll(responses, response => replicaSet.IsFromExpectedDisk(ownerIndex, response));
    }

    /// <summary>
    /// Removes rows from this node that all owners of the replica set with <paramref name="replicaSetVersion"/> now
    /// have.
    /// </summary>
    private async Task RemoveAsync(
        LocalReplica replica,
        long partition,
        long replicaSetVersion,
        IReadOnlyList<StoredReplicaRow> rows
    )
    {
        var generation = services.Gossip.State.Generation;

        // This node may be a former owner, whose disk still has the old layout. Store the new one first, or after a
        // crash it would serve the partition again, without the rows.
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition));

        // First record the removal. That stores the current generation, say 7, as the last in which this node had
        // hinted rows of the partition. It also gives this node a new writer id in the partition. A write replaces all
        // earlier versions with its writer id, so under the old id, this node's next write would erase the delivered
        // versions unread.
        await replica.Identity.RecordRemovalAsync(partition, generation);
        await replica.ApplyAsync([
            .. rows.Select(row => new ReplicaWrite(row.StorageKey, stored => RemoveIfSame(row, stored))),
        ]);

        // Runs on the replica's writer, and returns the row's new record. An empty one (default) removes the row.
        ReadOnlyMemory<byte> RemoveIfSame(StoredReplicaRow delivered, ReadOnlyMemory<byte> stored)
        {
            // A row that was written since, or has other owners now, stays until a later pass has delivered it again.
            var isStillDelivered =
                stored.Span.SequenceEqual(delivered.Record)
                && services.ReplicasOf(partition).Version == replicaSetVersion;

            // It also stays if a new generation has begun since the removal was recorded. The record would say that
            // this node last had hinted rows in generation 7, although it still had this one in 8.
            var mayRemove = isStillDelivered && services.Gossip.State.Generation == generation;
            return mayRemove ? default : stored;
        }
    }
}
