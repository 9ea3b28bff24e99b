using RaftCluster.Node.Consensus.Raft;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Tracks the writes that are still being sent although their callers have given up, so that retries don't clog a slow
/// link. A leader's <see cref="Proposer"/> has one for its entries, and a follower for the batches that it forwards;
/// "message" means either. The owner's lock guards it.
/// </summary>
/// <param name="maxAge">How long bytes are under way before they are overdue.</param>
/// <remarks>
/// For example, a write of 4 MiB needs 10 s on the link, and its client retries after 5 s. Bytes that were sent can't
/// be called back, so each retry would queue behind the earlier copies, time out too, and hold up all other writers.
/// There are two defences. While abandoned bytes are overdue, the owner rejects large writes. And for a retry with the
/// same idempotency key, it first sends a <see cref="KeyProbe"/>: a tiny transaction that returns the outcome stored
/// under that key.
/// </remarks>
internal sealed class AbandonedWrites(TimeSpan maxAge, TimeProvider time)
{
    private const int MaxKeys = 64;

    // For each message under way: when it was sent, and how many of its bytes are abandoned.
    private readonly Dictionary<object, (long SentAt, long Bytes)> _messages = [];

    // The idempotency keys of the latest large writes that were abandoned, oldest first.
    private readonly List<IdempotencyOptions> _keys = [];

    /// <summary>Whether many of their bytes have been under way for too long.</summary>
    public bool AreOverdue
    {
        get
        {
            var overdue = 0L;
            foreach (var (sentAt, bytes) in _messages.Values)
            {
                overdue += time.GetElapsedTime(sentAt) > maxAge ? bytes : 0;
            }

            return IsLarge(overdue);
        }
    }

    /// <summary>Whether so many bytes delay others on a slow link.</summary>
    public static bool IsLarge(long bytes) => bytes > AppendWindow.SmallBytes;

    /// <summary>Records that nobody waits for a transaction in a message that is still under way.</summary>
    public void Add(object message, long sentAt, ReadOnlySpan<byte> transaction)
    {
        _messages[message] = (sentAt, _messages.GetValueOrDefault(message).Bytes + transaction.Length);
        if (IsLarge(transaction.Length) && KeyProbe.KeyOf(transaction) is { } key && !_keys.Contains(key))
        {
            _keys.Add(key);
            _keys.RemoveRange(0, Math.Max(0, _keys.Count - MaxKeys));
        }
    }

    /// <summary>Records that a message is no longer under way. Its keys stay, because a retry may come later.</summary>
    public void OnEnded(object message) => _messages.Remove(message);

    /// <summary>The key under which a large transaction was sent before; null if it is not a known retry.</summary>
    public IdempotencyOptions? KeyOfRetry(ReadOnlySpan<byte> transaction) =>
        _keys.Count > 0 && KeyProbe.KeyOf(transaction) is { } key && _keys.Contains(key) ? key : null;

    /// <summary>Takes the response to a retry's probe. Once a probe is applied, its key needs no further one.</summary>
    /// <returns>Whether the first attempt has left no outcome, so that the retry itself must be sent.</returns>
    public bool OnProbed(IdempotencyOptions key, Proposal response)
    {
        if (response is Proposal.Done)
        {
            _keys.Remove(key);
        }

        // A probe is built to fail with this error when no outcome is stored under its key.
        return response.IsTableChanged();
    }

    /// <summary>Forgets the keys, so that retries are sent in full.</summary>
    public void ForgetKeys() => _keys.Clear();
}
