using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Reads;

/// <summary>
/// Gets read indexes from the leader, on a follower. A request serves all callers that wait when it is sent.
/// </summary>
internal sealed class FollowerReadIndex(PeerTable peers, LeaderReplacement replacement)
{
    // The shared request of each link. It goes away with its link.
    private readonly ConditionalWeakTable<IPeerLink, SharedRound> _rounds = [];

    /// <summary>Requests a read index from the leader.</summary>
    /// <returns>The index to wait for; null when it does not lead, or did not respond.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public Task<long?> GetAsync(Member leader, CancellationToken cancellation)
    {
        if (peers.Find(leader.Id)?.Link is not { } link)
        {
            return Task.FromResult<long?>(null);
        }

        return (_rounds.TryGetValue(link, out var round) ? round : AddRound(link, leader)).JoinAsync(cancellation);
    }

    /// <summary>Requests a read index over a link, without sharing the request.</summary>
    /// <returns>The other node's read index; null when it does not lead, or did not respond.</returns>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public static async Task<ReadIndexReply?> GetAsync(IPeerLink link, CancellationToken cancellation)
    {
        try
        {
            return await link.ConfirmAsync(cancellation);
        }
        catch (PeerUnavailableException)
        {
            return null;
        }
    }

    private SharedRound AddRound(IPeerLink link, Member leader) =>
        _rounds.GetValue(
            link,
            _ => new SharedRound(
                () => GetIndexAsync(link, replacement.WhenReplaced(leader)),
                () => link.PacingOf(PeerChannel.Questions)
            )
        );

    /// <summary>
    /// Runs one shared request. No single caller may cancel it, but it ends with null when another leader is known.
    /// </summary>
    private static async Task<long?> GetIndexAsync(IPeerLink link, CancellationToken replaced)
    {
        try
        {
            return (await GetAsync(link, replaced))?.Index;
        }
        catch (OperationCanceledException) when (replaced.IsCancellationRequested)
        {
            return null;
        }
    }
}
