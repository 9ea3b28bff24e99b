using RaftCluster.Node.Consensus.Raft;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// The writes that were sent, and whose callers have given up. Their bytes can't be called back, and on a slow link
/// each retry would queue behind them, time out too, and hold up all other writers. So no large write is sent while
/// they are overdue, and a retry under the same idempotency key is sent as a <see cref="KeyProbe"/>.
/// </summary>
/// <param name="maxAge">How long bytes are under way before they are overdue.</param>
/// <remarks>The sender's lock guards it. A message is a leader's entry, or a batch that a follower forwards.</remarks>
internal sealed class AbandonedWrites(TimeSpan maxAge, TimeProvider time)
{
    private const int MaxKeys = 64;

    private readonly Dictionary<object, (long SentAt, long Bytes)> _messages = [];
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

        return response.IsTableChanged();
    }

    public void ForgetKeys() => _keys.Clear();
}
