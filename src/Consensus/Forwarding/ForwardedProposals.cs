using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>
/// Proposes, on the leader, the transactions that a follower has forwarded in one frame. They are submitted together,
/// and each is decided separately.
/// </summary>
internal static class ForwardedProposals
{
    /// <summary>Proposes the batches of one frame.</summary>
    /// <returns>
    /// For each batch, the outcomes of its transactions; null for a batch of which nothing was accepted.
    /// </returns>
    public static async ValueTask<Proposal[]?[]> ProposeAsync(Proposer proposer, ProposalBatch[] batches, TimeProvider time)
    {
        using var limits = new Limits(time);
        var asked = new Task<Proposal[]>[batches.Length];
        for (var at = 0; at < batches.Length; at++)
        {
            var limit = limits.Of(batches[at].Wait);
            asked[at] = Task.WhenAll(batches[at].Transactions.Select(
                transaction => proposer.ProposeAsync(transaction, Durability.Quorum, limit, held: true).AsTask()));
        }

        proposer.ProposeWaiting();
        return Array.ConvertAll(await Task.WhenAll(asked).ConfigureAwait(false), WithoutRefusalsForRoom);
    }

    /// <summary>
    /// Frames can't express a full disk. If that rejected the whole batch, the result is null: the follower then
    /// forwards the request itself, and gets the reason. A single rejected item is reported as overloaded, so it may be
    /// retried.
    /// </summary>
    private static Proposal[]? WithoutRefusalsForRoom(Proposal[] answers)
    {
        if (!Array.Exists(answers, static answer => answer is Proposal.NoRoom))
        {
            return answers;
        }

        return Array.TrueForAll(answers, static answer => answer is Proposal.NoRoom)
            ? null
            : Array.ConvertAll(answers, static one => one is Proposal.NoRoom ? new Proposal.Overloaded() : one);
    }

    /// <summary>Shares one timeout among all batches with the same wait, which is most batches of a frame.</summary>
    private sealed class Limits(TimeProvider time) : IDisposable
    {
        private readonly Dictionary<TimeSpan, CancellationTokenSource> _sources = [];

        public CancellationToken Of(TimeSpan wait)
        {
            if (!_sources.TryGetValue(wait, out var source))
            {
                _sources[wait] = source = new CancellationTokenSource(wait, time);
            }

            return source.Token;
        }

        public void Dispose()
        {
            foreach (var source in _sources.Values)
            {
                source.Dispose();
            }
        }
    }
}
