using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Keeps the connections that an election needs open, in both directions between any two nodes, because opening them
/// would take longer than the election itself. Learners are included, so that they are ready when they are promoted.
/// A read replica is connected only with the voters, any of which may be its next leader.
/// </summary>
internal sealed class PeerLinkWarmer(PeerTable peers, Func<ClusterConfiguration> members, ConsensusOptions options)
    : Background("peer links")
{
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(1);

    protected override async Task RunAsync(CancellationToken token)
    {
        var pause = SharedTimer.RoundDown(options.ElectionTimeout < _maxPause ? options.ElectionTimeout : _maxPause);
        while (true)
        {
            // Read the members in each round, because they can change.
            var current = members();
            var self = current.Find(options.Self.Id);
            var links = current
                .Members.Where(other => self is null ? !other.IsReplica : NeedLink(self, other))
                .Select(other => peers.Find(other.Id)?.Link)
                .OfType<IPeerLink>();
            await Task.WhenAll(links.Select(link => link.PrepareAsync(token).AsTask()));
            await SharedTimer.DelayAsync(pause, TimeProvider.System, token);
        }
    }

    private static bool NeedLink(ConfiguredMember one, ConfiguredMember other) =>
        one.IsVoter || other.IsVoter || !(one.IsReplica || other.IsReplica);
}
