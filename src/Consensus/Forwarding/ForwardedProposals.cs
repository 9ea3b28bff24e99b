using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>Where the leader proposes what followers were asked for: all of a frame together, each transaction decided by itself.</summary>
internal static class ForwardedProposals
{
    /// <summary>Proposes what is in a frame.</summary>
    /// <returns>For each batch what became of its transactions.</returns>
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
        return await Task.WhenAll(asked).ConfigureAwait(false);
    }

    /// <summary>One limit for all batches that may wait as long: most of a frame's may.</summary>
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
