using System.Numerics;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The write phase.</content>
internal sealed partial class Quorums
{
    /// <summary>Sends a record to all replicas, and waits until enough have stored it.</summary>
    /// <param name="replica">This node's replica.</param>
    /// <param name="write">The record to merge.</param>
    /// <param name="options">How many must have it on their disks.</param>
    /// <param name="read">The read that is being repaired; null for a new version.</param>
    /// <param name="cancellation">Cancels the wait, but not the writes.</param>
    public async ValueTask<QuorumWriteResult> WriteAsync(
        LocalReplica replica,
        ReplicaRequest write,
        RowOptions options,
        QuorumRecords? read,
        CancellationToken cancellation
    )
    {
        var partition = StorageKeys.PartitionOf(write.StorageKey);
        if (replica.IsBacklogged)
        {
            // Backpressure: the other replicas may be enough for a response, and then nothing else limits the queue of
            // a slow local disk.
            var drained = replica.DrainAsync().WaitAsync(cancellation);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (drained.IsCanceled)
            {
                // Don't queue the record anyway: it would outlive the request and its memory reservation.
                var unreached = options.QuorumOf(services.ReplicasOf(partition), isWrite: true);
                return new QuorumWriteResult(unreached, Acknowledged: 0, IsReached: false);
            }
        }

        while (true)
        {
            var quorum = options.QuorumOf(services.ReplicasOf(partition), isWrite: true);
            var round = new WriteRound(quorum, write, services, handOff, isNewWrite: read is null);

            // The read's records are by replica index, so they apply only while the owners are the same.
            var sameOwnersRead = read?.Quorum.ReplicaSet.Version == quorum.ReplicaSet.Version ? read : null;

            // Write locally first: a hint, or a node that is refilling its disk, must find the record here.
            WriteLocally(round, quorum.ReplicaSet.LocalIndex, replica, write, sameOwnersRead);
            SendToOthers(round, quorum, write, sameOwnersRead);
            using (round.CompleteOnCancellation(cancellation))
            {
                await round.Task.ConfigureAwait(false);
            }

            // These are bit masks by replica index. Current has the present owners, without those of a pending move.
            var succeeded = round.Succeeded;
            var unreachableOwners = BitOperations.PopCount(round.Unreachable & quorum.ReplicaSet.Current);

            // Responses count only for the owners under which they were requested. If those have changed, repeat the
            // write, which is safe because merging is idempotent.
            if (services.ReplicasOf(partition).Version != quorum.ReplicaSet.Version)
            {
                continue;
            }

            var result = ResultOf(quorum, succeeded);
            var acknowledged = result.Acknowledged;
#if CHAOS
            if (
                quorum.ReplicaSet.IsPlaced
                && !result.IsReached
                && StateMachine.Mutant.Is(StateMachine.PlacementMutants.StandInCountsStrictly)
            )
            {
                acknowledged += await _standIns
                    .WriteAsync(write, quorum.ReplicaSet, 0, quorum.Needed - acknowledged, cancellation)
                    .ConfigureAwait(false);
                return new QuorumWriteResult(quorum, acknowledged, acknowledged >= quorum.Needed);
            }
#endif

            // Stand-ins replace unreachable owners, but only for a new sloppy write to a placed table.
            var mayUseStandIns = quorum.IsSloppy && quorum.ReplicaSet.IsPlaced && read is null;
            if (!mayUseStandIns || (unreachableOwners == 0 && result.IsReached))
            {
                return result;
            }

            // Each unreachable owner gets a stand-in, but the request waits only for as many as the quorum lacks.
            var standIns = await _standIns
                .WriteAsync(write, quorum.ReplicaSet, unreachableOwners, quorum.Needed - acknowledged, cancellation)
                .ConfigureAwait(false);
            services.Metrics.StandInWrites.Add(standIns);
            return result with { StandIns = standIns };
        }
    }

    /// <summary>Summarizes a round in which the replicas in the mask <paramref name="succeeded"/> stored it.</summary>
    private static QuorumWriteResult ResultOf(Quorum quorum, ulong succeeded)
    {
        // During a move, Count can return 0 although one disk has the write, because the other set of owners lacks its
        // quorum. A sloppy write needs only one disk, so it counts at least 1.
        var acknowledged = Math.Max(quorum.Count(succeeded), quorum.IsSloppy && succeeded != 0 ? 1 : 0);
        return new QuorumWriteResult(quorum, acknowledged, quorum.IsReachedBy(succeeded));
    }

    /// <summary>
    /// Starts the write to the local replica, if this node has one. If <paramref name="read"/> found it up to date, it
    /// counts as acknowledged instead.
    /// </summary>
    private void WriteLocally(
        WriteRound round,
        int localIndex,
        LocalReplica replica,
        ReplicaRequest write,
        QuorumRecords? read
    )
    {
        if (localIndex < 0)
        {
            return;
        }

        if (read?.IsUpToDate(localIndex) == true)
        {
            round.OnResult(localIndex, isStored: true);
            return;
        }

        var merge = services.PrepareMerge(write);
        replica.Write(
            merge.Write,
            isWritten => round.OnResult(localIndex, isWritten && merge.Response.IsAccepted),
            write.Length
        );
    }

    /// <summary>
    /// Sends a write to the other replicas. One that <paramref name="read"/> found up to date counts as acknowledged
    /// instead.
    /// </summary>
    private void SendToOthers(WriteRound round, Quorum quorum, ReplicaRequest write, QuorumRecords? read)
    {
        // Only as many writes as the quorum needs are sent at once; all of them while the partition moves. The others
        // may wait briefly, to share a frame.
        var replicaSet = quorum.ReplicaSet;
        var neededFromOthers = quorum.Needed - (replicaSet.LocalIndex < 0 ? 0 : 1);
        var urgentLeft = replicaSet.IsMoving ? replicaSet.Nodes.Length : neededFromOthers;
        foreach (var replicaIndex in services.Peers.OrderByPreference(replicaSet, PeerChannel.CopyWrites))
        {
            if (read?.IsUpToDate(replicaIndex) == true)
            {
                round.OnResult(replicaIndex, isStored: true);
                continue;
            }

            var node = replicaSet.Nodes[replicaIndex];
            var queue = services.Peers.QueueTo(node, PeerChannel.CopyWrites);
            queue.Submit(write, round, replicaIndex, isUrgent: urgentLeft-- > 0);

            // A sloppy write does not wait for a node that reads have found to be down. Its read phase may already have
            // waited for that node once.
            var isDown = quorum.IsSloppy && services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown;
            round.OnDelay(replicaIndex, isDown);
        }
    }
}
