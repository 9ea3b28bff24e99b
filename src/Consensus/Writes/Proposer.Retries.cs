using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

// The Proposer batches a leader's transactions into log entries. This part keeps the retry of a large write out of the
// log, if its first attempt is already there (see AbandonedWrites).
internal sealed partial class Proposer
{
    private IdempotencyOptions? KeyOfRetry(ReadOnlySpan<byte> transaction, Durability durability)
    {
        // Without a commit, a probe would not tell whether the first attempt has an outcome.
        if (!AbandonedWrites.IsLarge(transaction.Length) || durability == Durability.Leader)
        {
            return null;
        }

        lock (_gate)
        {
            return _abandoned.KeyOfRetry(transaction);
        }
    }

    /// <summary>Proposes a probe, which is applied after the first attempt, and so gets its outcome.</summary>
    private async ValueTask<Proposal> ProposeRetryAsync(
        IdempotencyOptions key,
        ReadOnlyMemory<byte> transaction,
        Durability durability,
        bool deferred,
        CancellationToken cancellation
    )
    {
        var response = await ProposeAsync(KeyProbe.Encode(key), durability, cancellation, deferred);
        bool mustSend;
        lock (_gate)
        {
            mustSend = _abandoned.OnProbed(key, response);
        }

        return mustSend ? await ProposeAsync(transaction, durability, cancellation) : response;
    }
}
