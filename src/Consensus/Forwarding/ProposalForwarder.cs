using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>
/// Forwards a follower's transactions to the leader over the peer connection, instead of forwarding the clients'
/// requests that they came from. All transactions that arrive while one frame is in flight share the next frame.
/// </summary>
internal sealed class ProposalForwarder(
    PeerTable peers,
    LeaderReplacement replacement,
    ConsensusOptions options,
    TimeProvider time
)
{
    private readonly Lock _gate = new();
    private ForwardingQueue? _queue;

    /// <summary>Has the leader propose a batch.</summary>
    /// <returns>
    /// A result for each transaction, in order. Null when the batch can't be forwarded like this: nothing was then
    /// proposed, and the caller may forward the request itself.
    /// </returns>
    public ValueTask<Proposal[]?> ProposeAsync(Member leader, ProposalBatch batch, CancellationToken cancellation) =>
        peers.Find(leader.Id)?.Link is { StateVersion: > 0 } link
            ? QueueTo(link, leader).ProposeAsync(batch, cancellation)
            : ValueTask.FromResult<Proposal[]?>(null);

    /// <summary>
    /// Closes the queue of a former leader, because a frame in flight to it may never get a response.
    /// </summary>
    /// <param name="leader">The current leader; null for none.</param>
    public void OnLeaderChanged(Member? leader)
    {
        lock (_gate)
        {
            if (_queue is { } queue && (leader is null || peers.Find(leader.Id)?.Link != queue.Link))
            {
                _queue = null;
                queue.Close();
            }
        }
    }

    /// <summary>
    /// Returns the queue for the leader's connection, and closes a queue for another one. The usual case takes no lock.
    /// </summary>
    private ForwardingQueue QueueTo(IPeerLink link, Member leader)
    {
        if (Volatile.Read(ref _queue) is { } known && known.Link == link)
        {
            return known;
        }

        lock (_gate)
        {
            if (_queue?.Link != link)
            {
                _queue?.Close();
                _queue = NewQueue(link, leader);
            }

            return _queue!;
        }
    }

    private ForwardingQueue NewQueue(IPeerLink link, Member leader) =>
        new(link, options.MaximumPendingBytes, options.ElectionTimeout, time)
        {
            WhenReplaced = () => replacement.WhenReplaced(leader),
        };
}
