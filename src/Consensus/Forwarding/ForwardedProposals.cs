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
    /// <param name="accessIndex">
    /// The index of the last change of a token, role or issuer. A batch that was authorized before it is not accepted.
    /// The follower then forwards the request itself, so that this node checks the caller.
    /// </param>
    /// <returns>
    /// For each batch, the outcomes of its transactions; null for a batch of which nothing was accepted.
    /// </returns>
    public static async ValueTask<Proposal[]?[]> ProposeAsync(
        Proposer proposer,
        ProposalBatch[] batches,
        long accessIndex,
        TimeProvider time
    )
    {
#if CHAOS
        accessIndex = StateMachine.Mutant.Is(StateMachine.Mutant.TrustStaleTokens) ? 0 : accessIndex;
#endif
        using var timeouts = new Timeouts(time);

        // Deferred proposals are only queued. ProposeWaiting then proposes them all, so that they can share an entry.
        var proposals = new Task<Proposal[]>[batches.Length];
        for (var at = 0; at < batches.Length; at++)
        {
            if (
                batches[at].AuthorizedAt < accessIndex
                || (proposer.NeedsRequest is { } needs && batches[at].Transactions.Any(needs))
            )
            {
                proposals[at] = Task.FromResult<Proposal[]>([]);
                continue;
            }

            var timeout = timeouts.Of(batches[at].Wait);
            var (transactions, _, _, origin) = batches[at];
            var parts = new Task<Proposal>[transactions.Count];
            for (var part = 0; part < parts.Length; part++)
            {
                origin = origin is null || part == 0 ? origin : origin with { Part = part };
                parts[part] = proposer
                    .ProposeAsync(transactions[part], Durability.Quorum, timeout, deferred: true, origin)
                    .AsTask();
            }

            proposals[at] = Task.WhenAll(parts);
        }

        proposer.ProposeWaiting();
        return Array.ConvertAll(await Task.WhenAll(proposals), WithoutDiskFullRejections);
    }

    /// <summary>
    /// Replaces the rejections for a full disk, which the response frame can't encode. If the whole batch was rejected,
    /// the result is null: the follower then forwards the original request, and gets the reason. A single rejected
    /// transaction is reported as overloaded, so that it may be retried.
    /// </summary>
    private static Proposal[]? WithoutDiskFullRejections(Proposal[] responses)
    {
        if (!Array.Exists(responses, static response => response is Proposal.NoSpace))
        {
            return responses is [] ? null : responses;
        }

        return Array.TrueForAll(responses, static response => response is Proposal.NoSpace)
            ? null
            : Array.ConvertAll(responses, static one => one is Proposal.NoSpace ? new Proposal.Overloaded() : one);
    }

    /// <summary>Shares one timeout among all batches with the same wait, which is most batches of a frame.</summary>
    private sealed class Timeouts(TimeProvider time) : IDisposable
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
