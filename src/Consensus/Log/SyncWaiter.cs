using System.Threading.Tasks.Sources;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// One pending call of <see cref="SegmentedLog.SyncAsync"/>, which waits until an entry is on disk. The result is false
/// if the entry was truncated first. It returns to its pool when the caller has read the result, so a wait allocates
/// nothing.
/// </summary>
internal sealed class SyncWaiter(SyncWaiterPool pool) : IValueTaskSource<bool>
{
    private ManualResetValueTaskSourceCore<bool> _core;

    public long Target { get; set; }

    /// <summary>
    /// Whether the continuation runs on the writer's thread. A long continuation there delays every other caller.
    /// </summary>
    public bool OnWriter
    {
        set => _core.RunContinuationsAsynchronously = !value;
    }

    public ValueTask<bool> Task => new(this, _core.Version);

    public void Complete(bool synced) => _core.SetResult(synced);

    public void Fail(Exception failure) => _core.SetException(failure);

    public bool GetResult(short token)
    {
        try
        {
            return _core.GetResult(token);
        }
        finally
        {
            _core.Reset();
            pool.Return(this);
        }
    }

    public ValueTaskSourceStatus GetStatus(short token) => _core.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation,
        object? state,
        short token,
        ValueTaskSourceOnCompletedFlags flags
    ) => _core.OnCompleted(continuation, state, token, flags);
}

internal sealed class SyncWaiterPool
{
    private const int MaxIdle = 1024;

    private readonly Stack<SyncWaiter> _idle = [];
    private readonly Lock _gate = new();

    public SyncWaiter Rent(long target)
    {
        SyncWaiter? waiter;
        lock (_gate)
        {
            _idle.TryPop(out waiter);
        }

        waiter ??= new SyncWaiter(this);
        waiter.Target = target;
        return waiter;
    }

    public void Return(SyncWaiter waiter)
    {
        lock (_gate)
        {
            if (_idle.Count < MaxIdle)
            {
                _idle.Push(waiter);
            }
        }
    }
}
