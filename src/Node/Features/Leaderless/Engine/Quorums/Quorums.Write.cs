using System.Numerics;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs the quorum phases of requests to tables without a leader, and this part is the write phase. It sends
/// a record to every owner of the row, and waits until enough have it on disk. If the client got its response sooner, a
/// later quorum read could miss the write. A sloppy write makes do with fewer if owners are unreachable. In a placed
/// table, which only some members store, it then also goes to other members, the stand-ins.
/// <para>
/// A replica set lists the nodes that own a row's partition, now or after a pending move. Each has an index in that
/// list, and a subset of them is a bit mask. <c>LocalIndex</c> is this node's; -1 if it is no owner.
/// </para>
/// </content>
internal sealed partial class Quorums
{
    /// <summary>Sends a record to all replicas, and waits until enough have stored it.</summary>
    /// <param name="options">How many must have it on their disks.</param>
    /// <param name="read">
    /// Null for a client's write. For a read repair, it is what the read has found. The replicas that already have the
    /// record then count without being sent it, and no stand-ins are used.
    /// </param>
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
            // Wait until the local disk has written its queue. The other replicas alone may form the quorum, so without
            // this wait, clients would keep writing, and the queue of a slow local disk would grow without limit.
            var drained = replica.DrainAsync().WaitAsync(cancellation);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (drained.IsCanceled)
            {
                // Don't queue the record anyway: it would outlive the request and its memory reservation.
                var unreached = options.QuorumOf(services.ReplicasOf(partition), isWrite: true);
                return new QuorumWriteResult(unreached, Acknowledged: 0, IsReached: false);
            }
        }

        // Responses count only for the owners under which they were requested. If those have changed, repeat the write,
        // which is safe because merging is idempotent.
        Quorum quorum;
        ulong succeeded;
        int unreachableOwners;
        do
        {
            quorum = options.QuorumOf(services.ReplicasOf(partition), isWrite: true);
            var round = StartWriteRound(replica, write, quorum, read);
            using (round.CompleteOnCancellation(cancellation))
            {
                await round.Task;
            }

            // Current is the mask of the present owners, without the new ones of a pending move.
            succeeded = round.Succeeded;
            unreachableOwners = BitOperations.PopCount(round.Unreachable & quorum.ReplicaSet.Current);
        } while (HaveOwnersChanged(partition, quorum.ReplicaSet));

        var result = ResultOf(quorum, succeeded);
        var acknowledged = result.Acknowledged;
#if CHAOS
        // A deliberate bug, which the chaos tests must detect: stand-ins count for a write that is not sloppy.
        if (
            quorum.ReplicaSet.IsPlaced
            && !result.IsReached
            && StateMachine.Mutant.Is(StateMachine.PlacementMutants.StandInCountsStrictly)
        )
        {
            acknowledged += await _standIns.WriteAsync(
                write,
                quorum.ReplicaSet,
                0,
                quorum.Needed - acknowledged,
                cancellation
            );
            return new QuorumWriteResult(quorum, acknowledged, acknowledged >= quorum.Needed);
        }
#endif

        var isReadRepair = read is not null;
        var areOwnersEnough = result.IsReached && unreachableOwners == 0;
        if (areOwnersEnough || isReadRepair || !quorum.AllowsStandIns)
        {
            return result;
        }

        // Each unreachable owner gets a stand-in, but the request waits only for as many as the quorum lacks. With
        // w=2 and two of three owners down, two stand-ins get the record, and the request waits for one.
        var missing = quorum.Needed - acknowledged;
        var standIns = await _standIns.WriteAsync(
            write,
            quorum.ReplicaSet,
            unreachableOwners,
            requiredCount: missing,
            cancellation
        );
        services.Metrics.StandInWrites.Add(standIns);
        return result with { StandIns = standIns };
    }

    /// <summary>
    /// Starts the write on every replica. The task of the returned round completes once the quorum is reached, or no
    /// more responses are expected.
    /// </summary>
    private WriteRound StartWriteRound(LocalReplica replica, ReplicaRequest write, Quorum quorum, QuorumRecords? read)
    {
        var round = new WriteRound(quorum, write, services, handOff, isNewWrite: read is null);

        // A read knows the replicas by their indexes, which mean other nodes once the owners have changed.
        var hasReadSameOwners = read?.Quorum.ReplicaSet.Version == quorum.ReplicaSet.Version;
        var usableRead = hasReadSameOwners ? read : null;

        // Queue the local write first, because two kinds of repairs read the row from this replica. A replica that
        // misses the write is later sent the local record. One that acknowledges it and then loses its disk is refilled
        // from the other replicas, including this one.
        WriteLocally(round, quorum.ReplicaSet.LocalIndex, replica, write, usableRead);
        SendToOthers(round, quorum, write, usableRead);
        return round;
    }

    /// <summary>
    /// Builds a round's result. <paramref name="succeeded"/> is the mask of the replicas that have the record.
    /// </summary>
    private static QuorumWriteResult ResultOf(Quorum quorum, ulong succeeded)
    {
        // During a move, a write needs a quorum of both the present and the next owners, and Count reports the worse of
        // the two. So it can be 0 although one disk has the write. For a sloppy write that one disk must count.
        var minimum = quorum.IsSloppy && succeeded != 0 ? 1 : 0;
        var acknowledged = Math.Max(quorum.Count(succeeded), minimum);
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

        // The replica's writer calls back once the merge is on disk. The merge itself may have rejected the record, as
        // outdated or for a low disk.
        var merge = services.PrepareMerge(write);
        replica.Write(
            merge.Write,
            isWritten => round.OnResult(localIndex, isWritten && merge.Response.IsAccepted),
            bytes: write.Length
        );
    }

    /// <summary>
    /// Sends a write to the other replicas. One that <paramref name="read"/> found up to date counts as acknowledged
    /// instead.
    /// </summary>
    private void SendToOthers(WriteRound round, Quorum quorum, ReplicaRequest write, QuorumRecords? read)
    {
        // Every replica gets the write, but only an urgent one is sent at once. The others may wait briefly, to share a
        // message. Urgent are as many as the quorum needs, healthy nodes first: with w=2 and a local replica, that is
        // one. During a move all are urgent, because both the present and the next owners must reach a quorum.
        var replicaSet = quorum.ReplicaSet;
        var neededFromOthers = quorum.Needed - (replicaSet.IncludesThisNode ? 1 : 0);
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
            if (quorum.IsSloppy && services.Peers.QueueTo(node, PeerChannel.CopyReads).IsDown)
            {
                round.OnDelay(replicaIndex, isDown: true);
            }
        }
    }
}
