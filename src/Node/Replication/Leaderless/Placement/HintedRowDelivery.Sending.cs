using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Delivers the hinted rows of one partition: probes its owners, sends them the rows, and removes those here. A set of
/// owners is a bit mask over their indexes in the replica set. The layout names the disk that each owner must have.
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
        foreach (var node in replicaSet.Nodes.Where(node => node != services.Options.Node && !probes.ContainsKey(node)))
        {
            // The request asks only for the node's disk, so it names no table.
            probes[node] = services.Peers.RequestAsync(
                node,
                ReplicaRequest.ForTable(ReplicaRequestKind.Disk, table: 0),
                PeerChannel.CopyReads
            );
        }

        var reached = 0ul;
        foreach (var (at, node) in replicaSet.Nodes.Index().Where(one => one.Item != services.Options.Node))
        {
            var response = await probes[node].WaitAsync(stop).ConfigureAwait(false);
            if (response is { IsAccepted: true } reply && DiskReply.Of(reply).Id == replicaSet.Disks[at])
            {
                reached |= 1ul << at;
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
        Invariant.Holds(replicaSet.LocalIndex < 0, "an owner never delivers its own partition as hinted rows");
        var targets = Enumerable.Range(0, replicaSet.Nodes.Length).Where(at => (reached & (1ul << at)) != 0);
        var reachesAll = reached == ReplicaSet.MaskOfFirst(replicaSet.Nodes.Length);
        var remaining = StorageKeyRange.Of(partition);
        while (!remaining.IsEmpty && services.ReplicasOf(partition).Version == replicaSet.Version)
        {
            // The counter of tombstone sweeps, from before the page is read. By it, an owner rejects a delayed row
            // whose tombstone it has removed meanwhile.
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
        var lossesBefore = services.Gossip.State.Losses;

        // First find out which records the owner already has: it responds to those with Same.
        var reads = rows.Select(row => ReplicaRequest.Read(row.StorageKey, row.Record));
        var remote = await services
            .Peers.RequestAllAsync(replicaSet.Nodes[at], reads, stop, keepsRecords: false)
            .ConfigureAwait(false);
        if (remote is null || !Array.TrueForAll(remote, response => replicaSet.IsFromExpectedDisk(at, response)))
        {
            return false;
        }

        // These responses may be the first to report that a table has abandoned this disk (--accept-loss). Its rows
        // must then stay out of the table. So stop if this disk is known to be abandoned, or if the list of abandoned
        // disks (Losses) has changed at all.
        if (services.Abandoned.BlocksAny || !lossesBefore.Equals(services.Gossip.State.Losses))
        {
            return false;
        }

        var writes = rows.Where((_, number) => remote[number].Kind != ReplicaResponseKind.Same)
            .Select(row => ReplicaRequest.Write(row.StorageKey, row.Record, generation));
        var stored = await services.Peers.RequestAllAsync(replicaSet.Nodes[at], writes, stop).ConfigureAwait(false);
        services.Metrics.HandoffRepairs.Add(stored?.Length ?? 0);
        return stored is not null && Array.TrueForAll(stored, response => replicaSet.IsFromExpectedDisk(at, response));
    }

    /// <summary>Removes delivered rows from this node.</summary>
    private async Task RemoveAsync(
        LocalReplica replica,
        long partition,
        long setVersion,
        IReadOnlyList<StoredReplicaRow> rows
    )
    {
        var generation = services.Gossip.State.Generation;

        // Without the stored layout, this node could act as an owner after a crash, of rows that it no longer has.
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition)).ConfigureAwait(false);

        // Merging relies on a writer (an origin) still having all its earlier writes, and this node is about to remove
        // some. So it gets a new origin in the partition. This also lets a tombstone sweep learn that this node had
        // hinted rows in this generation.
        await replica.RecordRemovalAsync(partition, generation).ConfigureAwait(false);
        await replica
            .ApplyAsync([.. rows.Select(row => new ReplicaWrite(row.StorageKey, stored => RemoveIfSame(row, stored)))])
            .ConfigureAwait(false);

        // Runs on the replica's writer. An empty record removes the row.
        ReadOnlyMemory<byte> RemoveIfSame(StoredReplicaRow delivered, ReadOnlyMemory<byte> stored)
        {
            // The row stays if it was written since, if there are other owners now, or if the recorded generation is no
            // longer the current one. A later pass delivers it again.
            var isSame =
                stored.Span.SequenceEqual(delivered.Record)
                && services.ReplicasOf(partition).Version == setVersion
                && services.Gossip.State.Generation == generation;
            return isSame ? default : stored;
        }
    }
}
