using System.Runtime.CompilerServices;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Lets callers wait until a number that only grows, such as the applied index or the revision, reaches a target.
/// </summary>
internal sealed class ProgressGate(long reached)
{
    /// <summary>Fewer cancelled waiters than this are not worth a scan of the queue.</summary>
    private const int MinCancelledToPurge = 64;

    private readonly Lock _gate = new();
    private readonly PriorityQueue<Waiter, long> _waiters = new();
    private long _reached = reached;

    // About how many waiters in the queue are cancelled. A priority queue can't remove one cheaply, so they stay in it.
    private int _cancelled;
    private volatile bool _isAwaited;

    public long Reached => Volatile.Read(ref _reached);

    public bool IsAwaited => _isAwaited;

    /// <summary>The number of queued waiters, including cancelled ones that are not purged yet.</summary>
    internal int QueuedCount
    {
        get
        {
            lock (_gate)
            {
                return _waiters.Count;
            }
        }
    }

    /// <summary>
    /// Called when a caller starts to wait, so that the code which advances the number can hurry. It must be set before
    /// the first wait.
    /// </summary>
    public Action? OnWait { private get; set; }

    /// <summary>Raises the number and wakes its waiters. A smaller number changes nothing.</summary>
    public void Advance(long to)
    {
        lock (_gate)
        {
            if (to <= _reached)
            {
                return;
            }

            Volatile.Write(ref _reached, to);
            while (_waiters.TryPeek(out var waiter, out var target) && target <= to)
            {
                _waiters.Dequeue();
                // TrySetResult fails for a cancelled waiter, which has now left the queue and no longer counts.
                if (!waiter.TrySetResult() && _cancelled > 0)
                {
                    _cancelled--;
                }
            }

            _isAwaited = _waiters.Count > 0;
        }
    }

    /// <summary>Completes when the number is at least <paramref name="target"/>.</summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public ValueTask WaitAsync(long target, CancellationToken cancellation)
    {
        if (Reached >= target)
        {
            return ValueTask.CompletedTask;
        }

        return cancellation.IsCancellationRequested
            ? ValueTask.FromCanceled(cancellation)
            : WaitSlowlyAsync(target, cancellation);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask WaitSlowlyAsync(long target, CancellationToken cancellation)
    {
        var waiter = new Waiter();
        lock (_gate)
        {
            // The number may have been reached since the check without the lock.
            if (_reached >= target)
            {
                return;
            }

            _waiters.Enqueue(waiter, target);
            _isAwaited = true;
        }

        OnWait?.Invoke();

        await using var registration = cancellation.UnsafeRegister(
            static (state, token) => ((Waiter)state!).TrySetCanceled(token),
            waiter
        );
        try
        {
            await waiter.Task;
        }
        catch (OperationCanceledException)
        {
            PurgeCancelled();
            throw;
        }
    }

    /// <summary>
    /// Counts a cancelled waiter, and removes all cancelled ones when they are half of the queue. Otherwise those whose
    /// target is never reached would stay for ever.
    /// </summary>
    private void PurgeCancelled()
    {
        lock (_gate)
        {
            if (++_cancelled < MinCancelledToPurge || _cancelled * 2 < _waiters.Count)
            {
                return;
            }

            var left = _waiters.UnorderedItems.Where(item => !item.Element.Task.IsCompleted).ToArray();
            _waiters.Clear();
            _waiters.EnqueueRange(left);
            _cancelled = 0;
            _isAwaited = left.Length > 0;
        }
    }

    private sealed class Waiter() : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
}
