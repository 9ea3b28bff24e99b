using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>
/// A follower's way to have the leader propose something: the transactions travel without the requests that want them, and
/// all that came while one frame was under way share the next.
/// </summary>
internal sealed class ProposalForwarder(PeerTable peers, LeaderReplacement replacement, ConsensusOptions options)
{
    private readonly Lock _gate = new();
    private ForwardingQueue? _queue;

    /// <summary>Has the leader propose.</summary>
    /// <param name="leader">Who leads, as this node knows.</param>
    /// <param name="batch">What it is to propose.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <returns>
    /// An answer for each transaction, in their order; null when it can't be done this way: then nothing was, and the request
    /// itself may go to the leader.
    /// </returns>
    public ValueTask<Proposal[]?> ProposeAsync(Member leader, ProposalBatch batch, CancellationToken cancellation) =>
        peers.Find(leader.Id)?.Link is { TakesProposals: true } link
            ? QueueTo(link, leader).ProposeAsync(batch, cancellation)
            : ValueTask.FromResult<Proposal[]?>(null);

    /// <summary>Lets go of what waits for a leader that leads no more: a frame that is under way to it may never be answered.</summary>
    /// <param name="leader">Who leads now; null for nobody.</param>
    public void Look(Member? leader)
    {
        lock (_gate)
        {
            if (_queue is { } queue && (leader is null || peers.Find(leader.Id)?.Link != queue.To))
            {
                _queue = null;
                queue.Close();
            }
        }
    }

    private ForwardingQueue QueueTo(IPeerLink link, Member leader)
    {
        if (Volatile.Read(ref _queue) is { } known && known.To == link)
        {
            return known;
        }

        lock (_gate)
        {
            if (_queue?.To != link)
            {
                _queue?.Close();
                _queue = NewQueue(link, leader);
            }

            return _queue!;
        }
    }

    private ForwardingQueue NewQueue(IPeerLink link, Member leader) =>
        new(link, options.MaximumPendingBytes) { WhenReplaced = () => replacement.WhenReplaced(leader) };
}
