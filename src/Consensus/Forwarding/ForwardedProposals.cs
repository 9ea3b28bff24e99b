using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>Where the leader proposes what followers were asked for: all of a frame together, each transaction decided by itself.</summary>
internal static class ForwardedProposals
{
    /// <summary>Proposes what is in a frame.</summary>
    /// <returns>For each batch what became of its transactions; null when none was taken.</returns>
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
    /// Frames have no word for a full disk. A batch that is refused whole comes again as a request, and gets the reason
    /// then. An item among others may be sent again.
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
