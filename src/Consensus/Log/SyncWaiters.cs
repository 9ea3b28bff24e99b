namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// The callers that wait for an index to be synced, ordered by index. Guarded by the log's lock; the waiters are
/// completed outside it.
/// </summary>
internal sealed class SyncWaiters
{
    private readonly SyncWaiterPool _pool = new();
    private readonly List<SyncWaiter> _waiting = [];

    /// <summary>
    /// How many waiters at the start of the list have been taken. They are removed in bulk, once they are more than
    /// half of it, because each removal from the start shifts the whole list.
    /// </summary>
    private int _taken;

    /// <summary>
    /// Adds a waiter for the index <paramref name="target"/>. With <paramref name="onWriter"/>, its continuation runs
    /// on the thread that writes the log.
    /// </summary>
    public SyncWaiter Add(long target, bool onWriter)
    {
        var waiter = _pool.Rent(target);
        waiter.OnWriter = onWriter;
        // The target is nearly always the highest so far, so search from the end.
        var at = _waiting.Count;
        while (at > _taken && _waiting[at - 1].Target > target)
        {
            at--;
        }

        _waiting.Insert(at, waiter);
        return waiter;
    }

    /// <summary>Moves the waiters for at most <paramref name="synced"/> into <paramref name="into"/>.</summary>
    public void TakeUpTo(long synced, List<SyncWaiter> into)
    {
        while (_taken < _waiting.Count && _waiting[_taken].Target <= synced)
        {
            into.Add(_waiting[_taken++]);
        }

        if (_taken > _waiting.Count / 2)
        {
            _waiting.RemoveRange(0, _taken);
            _taken = 0;
        }
    }

    /// <summary>
    /// Moves the waiters for at least <paramref name="index"/> into <paramref name="into"/>. Their entries will never
    /// be synced, because the log is being truncated or closed.
    /// </summary>
    public void TakeFrom(long index, List<SyncWaiter> into)
    {
        while (_waiting.Count > _taken && _waiting[^1].Target >= index)
        {
            into.Add(_waiting[^1]);
            _waiting.RemoveAt(_waiting.Count - 1);
        }
    }
}
