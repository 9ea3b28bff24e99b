using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

// The Proposer batches a leader's transactions into log entries. This part keeps a second copy of a large write out of
// the log. When a caller gives up on a write that is already in an entry, _abandoned remembers its idempotency key. A
// retry with that key is replaced by a probe: a tiny transaction that returns the outcome stored under the key.
internal sealed partial class Proposer
{
    /// <summary>The idempotency key, if this is the retry of an abandoned large write; otherwise null.</summary>
    private IdempotencyOptions? KeyOfRetry(ReadOnlySpan<byte> transaction, Durability durability)
    {
        // Durability.Leader responds before the entry is applied, so a probe would return no outcome.
        if (!AbandonedWrites.IsLarge(transaction.Length) || durability == Durability.Leader)
        {
            return null;
        }

        lock (_gate)
        {
            return _abandoned.KeyOfRetry(transaction);
        }
    }

    /// <summary>
    /// Proposes a probe in place of a retry. It is applied after the first attempt, and so returns that attempt's
    /// outcome. Only if there is none is the retry itself proposed.
    /// </summary>
    private async ValueTask<Proposal> ProposeRetryAsync(
        IdempotencyOptions key,
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        bool deferred,
        ProposalOrigin? origin,
        CancellationToken cancellation
    )
    {
        var response = await ProposeAsync(KeyProbe.Encode(key), durability, cancellation, deferred, origin);
        bool mustSend;
        lock (_gate)
        {
            mustSend = _abandoned.OnProbed(key, response);
        }

        return mustSend ? await ProposeAsync(transaction, durability, cancellation, origin: origin) : response;
    }
}
