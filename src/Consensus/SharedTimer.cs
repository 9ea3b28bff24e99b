using System.Runtime.CompilerServices;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// One timer for the background loops that poll all the time. Each expiry of a timer wakes several threads, which costs
/// an idle node far more than the polls do. So these loops wake together.
/// </summary>
internal sealed class SharedTimer
{
    public static readonly TimeSpan Period = TimeSpan.FromMilliseconds(200);

    private static readonly ConditionalWeakTable<TimeProvider, SharedTimer> _ofClocks = [];

    private readonly Lock _gate = new();

    // Both are null while no loop waits.
    private ITimer? _timer;
    private TaskCompletionSource? _nextTick;

    /// <summary>The longest delay up to the given one that ends at a tick; the given one if there is none.</summary>
    public static TimeSpan RoundDown(TimeSpan delay) => delay < Period ? delay : Period * Math.Floor(delay / Period);

    /// <summary>
    /// Waits between two polls. A multiple of <see cref="Period"/> ends at a tick, and so up to one period early. Any
    /// other delay gets a timer of its own.
    /// </summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    public static async Task DelayAsync(TimeSpan delay, TimeProvider time, CancellationToken cancellation)
    {
        var (ticks, rest) = Math.DivRem(delay.Ticks, Period.Ticks);
        if (rest != 0)
        {
            await Task.Delay(delay, time, cancellation);
            return;
        }

        // The cluster's clock takes its timers from the machine's, so their users can share.
        var clock = time is ClusterClock cluster ? cluster.Local : time;
        var timer = _ofClocks.GetValue(clock, static _ => new SharedTimer());
        for (; ticks > 0; ticks--)
        {
            await timer.NextTickAsync(clock).WaitAsync(cancellation);
        }

        // A tick resumes its waiters one after the other. Leave its thread, so that a poll that blocks delays no other.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        cancellation.ThrowIfCancellationRequested();
    }

    private Task NextTickAsync(TimeProvider clock)
    {
        lock (_gate)
        {
            _timer ??= clock.CreateTimer(_ => Tick(), state: null, Period, Period);
            return (_nextTick ??= new TaskCompletionSource()).Task;
        }
    }

    private void Tick()
    {
        TaskCompletionSource? tick;
        lock (_gate)
        {
            (tick, _nextTick) = (_nextTick, null);
            if (tick is null)
            {
                _timer?.Dispose();
                _timer = null;
            }
        }

        tick?.SetResult();
    }
}
