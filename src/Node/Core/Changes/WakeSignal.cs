using System.Threading.Tasks.Sources;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// Lets one task sleep until it is woken. Several wake-ups become one, and a wake-up that comes while the task runs
/// ends its next wait at once.
/// </summary>
internal sealed class WakeSignal : IValueTaskSource
{
    // The values of _state.
    private const int Idle = 0;
    private const int Waiting = 1;
    private const int Woken = 2;

    private ManualResetValueTaskSourceCore<bool> _source;
    private int _state;

    /// <summary>Wakes the task. Safe from any thread.</summary>
    /// <param name="inline">
    /// Whether a sleeping task runs inside this call, until it has to wait. The caller must then hold no lock.
    /// </param>
    public void Wake(bool inline)
    {
        if (Interlocked.Exchange(ref _state, Woken) == Waiting)
        {
            BecomeIdle();
            _source.RunContinuationsAsynchronously = !inline;
            _source.SetResult(true);
        }
    }

    /// <summary>Waits for a wake-up. One wait at a time.</summary>
    public ValueTask WaitAsync()
    {
        _source.Reset();
        if (Interlocked.CompareExchange(ref _state, Waiting, Idle) == Idle)
        {
            return new ValueTask(this, _source.Version);
        }

        // It was woken since the last wait.
        BecomeIdle();
        return ValueTask.CompletedTask;
    }

    // This can overwrite a concurrent Wake. Only a full fence ensures that the task then sees what that announced.
    private void BecomeIdle() => Interlocked.Exchange(ref _state, Idle);

    void IValueTaskSource.GetResult(short token) => _source.GetResult(token);

    ValueTaskSourceStatus IValueTaskSource.GetStatus(short token) => _source.GetStatus(token);

    void IValueTaskSource.OnCompleted(
        Action<object?> continuation,
        object? state,
        short token,
        ValueTaskSourceOnCompletedFlags flags
    ) => _source.OnCompleted(continuation, state, token, flags);
}
