using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// A follower's questions to the leader: one at a time, each for all who wait at the moment it is sent, like the
/// leader's own read index.
/// </summary>
internal sealed class FollowerReadIndex(PeerTable peers, LeaderReplacement replacement)
{
    private readonly ConditionalWeakTable<IPeerLink, SharedRound> _rounds = [];

    /// <summary>Asks a node to prove that it leads.</summary>
    /// <returns>The index to wait for; null when it does not lead, or did not answer.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> AskAsync(Member leader, CancellationToken cancellation)
    {
        if (peers.Find(leader.Id)?.Link is not { } link)
        {
            return Task.FromResult<long?>(null);
        }

        return (_rounds.TryGetValue(link, out var round) ? round : AddRound(link, leader)).JoinAsync(cancellation);
    }

    /// <summary>Asks over a link, for the caller alone.</summary>
    /// <returns>What the other node proved; null when it does not lead, or did not answer.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public static async Task<ReadIndexReply?> AskAsync(IPeerLink link, CancellationToken cancellation)
    {
        try
        {
            return await link.ConfirmAsync(cancellation).ConfigureAwait(false);
        }
        catch (PeerUnavailableException)
        {
            return null;
        }
    }

    private SharedRound AddRound(IPeerLink link, Member leader) =>
        _rounds.GetValue(link, _ => new SharedRound(() => AskForIndexAsync(link, replacement.WhenReplaced(leader))));

    private static async Task<long?> AskForIndexAsync(IPeerLink link, CancellationToken replaced)
    {
        try
        {
            return (await AskAsync(link, replaced).ConfigureAwait(false))?.Index;
        }
        catch (OperationCanceledException) when (replaced.IsCancellationRequested)
        {
            return null;
        }
    }
}
