using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Hosting;

// This part has both ends of a follower's request for a read index.
internal sealed partial class RaftCore
{
    /// <summary>
    /// The term that this node sends with the request. It shows that the node has helped no later leader so far, as a
    /// reply to a heartbeat would. It is 0 on a node without a vote, and on one that may have forgotten a later term.
    /// </summary>
    public long ConfirmingTerm
    {
        get
        {
            // Read the term last, so that it is at least the one that a recovery has learned.
            var counts = Peers.LocalVotes && Rebuild.Disk == DiskState.Intact && !RollbackDetector.IsRecovering;
#if CHAOS
            counts |= Peers.LocalVotes && StateMachine.Mutant.Is(StateMachine.ReplicationMutants.ConfirmWhileRebuilt);
#endif
            return counts ? _storage.Votes.Term : 0;
        }
    }

    /// <summary>Confirms this node's leadership for a read; null when it can't.</summary>
    /// <param name="asker">The node that asks, whose term may save the round; null for this node.</param>
    public async ValueTask<ReadIndexReply?> ReadIndexAsync(Asker? asker, CancellationToken token)
    {
        await KnownLeader.WaitForFirstCommitAsync(token);
        var confirmed = asker is { } other ? LeaderIndex.TryGetWith(other) : null;
        return (confirmed ?? await LeaderIndex.GetAsync(token)) is { } index
            ? new ReadIndexReply(index, _storage.Log.LastIndex, Peers.Others.Count(static voter => voter.IsCatchingUp))
            : null;
    }
}
