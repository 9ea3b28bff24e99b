using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Counts the voters that respond to this node, while its priority is above the leader's. The leader knows only its own
/// links, and must not hand over to a node that would leave a voter without a leader.
/// </summary>
/// <param name="wantsToLead">Whether this node outranks the leader, and would campaign on its order.</param>
internal sealed class VoterReach(PeerTable peers, Func<bool> wantsToLead, ConsensusOptions options)
    : Background("reach of the voters")
{
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(1);

    private volatile byte _count;

    /// <summary>How many other voters responded in the last round; 0 while this node does not want to lead.</summary>
    public byte Count => _count;

    protected override async Task RunAsync(CancellationToken token)
    {
        var pause = SharedTimer.RoundDown(options.ElectionTimeout < _maxPause ? options.ElectionTimeout : _maxPause);
        while (true)
        {
            var responses = wantsToLead()
                ? await Task.WhenAll(peers.Others.Select(voter => RespondsAsync(voter.Link!, token)))
                : [];
            _count = (byte)responses.Count(static responds => responds);
            await SharedTimer.DelayAsync(pause, TimeProvider.System, token);
        }
    }

    private static async Task<bool> RespondsAsync(IPeerLink link, CancellationToken token)
    {
        try
        {
            // An open connection proves nothing. A node that does not lead responds to this at once.
            await link.ConfirmAsync(token);
            return true;
        }
        catch (PeerUnavailableException)
        {
            return false;
        }
    }
}
