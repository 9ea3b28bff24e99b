using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Counts the other voters that respond to this follower, while its priority is above the leader's. The count goes to
/// the leader with each reply to an append, and the leader checks it before it hands over to this node. For example, A
/// leads, and B has a higher priority but can't reach C. If B took over, C would be left without a leader.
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

    public static async Task<bool> RespondsAsync(IPeerLink link, CancellationToken token)
    {
        try
        {
            // An open connection does not prove that the voter responds, so send a request for a read index as a ping.
            // A node that does not lead responds to it at once.
            await link.ConfirmAsync(token);
            return true;
        }
        catch (PeerUnavailableException)
        {
            return false;
        }
    }
}
