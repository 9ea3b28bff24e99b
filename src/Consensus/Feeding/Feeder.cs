using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Feeding;

/// <summary>
/// Sends this node's committed entries to the read replicas that the leader names. What a node knows to be committed in
/// a term is in the log of that term's leader, so each request is one that the leader could have sent itself.
/// </summary>
internal sealed class Feeder(
    IRaftLog log,
    IVoteStore votes,
    CommitProgress progress,
    PeerTable peers,
    ConsensusOptions options,
    TimeProvider time
)
{
    private readonly Lock _gate = new();
    private volatile AppendStream[] _streams = [];
    private long _orderedAt;

    private long Committed => progress.Committed;

    /// <summary>Follows an order. The leader repeats it with each heartbeat, which times this node's own.</summary>
    /// <returns>The replicas that are getting what they lack.</returns>
    public string[] Follow(string leader, FeedOrder order)
    {
        AppendStream[] streams;
        lock (_gate)
        {
            if (order.Term != votes.Term)
            {
                return [];
            }

            Volatile.Write(ref _orderedAt, time.GetTimestamp());
            var replicas = peers.Replicas.Where(peer => peer.IsRemote && order.Replicas.Contains(peer.Member.Id));
            streams = [.. replicas.Select(replica => StreamTo(replica, leader, order.Term))];
            foreach (var dropped in _streams.Where(old => old.Peer.Feed == old).Except(streams))
            {
                dropped.Peer.Feed = null;
            }

            _streams = streams;
        }

        Array.ForEach(streams, static stream => stream.OnHeartbeatDue());
        return [.. streams.Where(stream => stream.IsAdvancing).Select(stream => stream.Peer.Member.Id)];
    }

    /// <summary>Sends on another thread, because the caller may still owe the leader its acknowledgement.</summary>
    public void OnCommit()
    {
        if (_streams is [var first, ..] streams && first.IsSupplying)
        {
            ThreadPool.UnsafeQueueUserWorkItem(
                static all => Array.ForEach(all, static stream => stream.Send()),
                streams,
                preferLocal: false
            );
        }
    }

    private AppendStream StreamTo(PeerMember replica, string leader, long term)
    {
        if (replica.Feed is { } running && running.Term == term)
        {
            return running;
        }

        var window = new AppendWindow(term, Committed + 1, options.MaximumChunkBytes);
        return replica.Feed = new AppendStream(new Source(this, replica, leader, term), replica, log, window);
    }

    // An order lapses, because a leader that can't reach this node gives its replicas to another.
    private bool HasOrderIn(long term) =>
        votes.Term == term && time.GetElapsedTime(Volatile.Read(ref _orderedAt)) < FeederRules.TimeoutOf(options);

    private sealed class Source(Feeder feeder, PeerMember replica, string leader, long term) : IAppendSource
    {
        public long Term => term;

        public bool HasEnded => replica.Feed?.Source != this || !feeder.HasOrderIn(term);

        public long Committed => feeder.Committed;

        public string OnBehalfOf => leader;
    }
}
