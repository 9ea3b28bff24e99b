namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Wakes all waiters when something changes. A waiter reads <see cref="Next"/> before it checks its condition, so that
/// it misses no change.
/// </summary>
internal sealed class Signal
{
    private readonly Lock _gate = new();
    private TaskCompletionSource? _next;

    /// <summary>Completes at the next <see cref="Raise"/>.</summary>
    public Task Next
    {
        get
        {
            lock (_gate)
            {
                return (_next ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
            }
        }
    }

    public void Raise()
    {
        lock (_gate)
        {
            _next?.SetResult();
            _next = null;
        }
    }
}
