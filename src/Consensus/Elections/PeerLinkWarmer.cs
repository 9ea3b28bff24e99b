using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Keeps the connections that an election needs open, in both directions between any two nodes, because opening them
/// would take longer than the election itself. Learners are included, so that they are ready when they are promoted.
/// A read replica is connected only with the voters, any of which may be its next leader.
/// </summary>
internal sealed class PeerLinkWarmer(PeerTable peers, ConsensusOptions options) : Background("peer links")
{
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(1);

    protected override async Task RunAsync(CancellationToken token)
    {
        var pause = SharedTimer.RoundDown(options.ElectionTimeout < _maxPause ? options.ElectionTimeout : _maxPause);
        while (true)
        {
            // Read the members in each round, because they can change.
            var links = Needed().Select(peer => peer.Link).OfType<IPeerLink>();
            await Task.WhenAll(links.Select(link => link.PrepareAsync(token).AsTask()));
            await SharedTimer.DelayAsync(pause, TimeProvider.System, token);
        }
    }

    private IEnumerable<PeerMember> Needed()
    {
        if (peers.Local is { } self && peers.Replicas.Contains(self))
        {
            return peers.Voters;
        }

        return peers.LocalVotes ? peers.All : peers.All.Except(peers.Replicas);
    }
}
