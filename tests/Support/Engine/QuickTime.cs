namespace RaftCluster.Tests;

/// <summary>A clock whose periodic timers tick as fast as they are waited for.</summary>
internal class QuickTime : TimeProvider
{
    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(5);

    private int _ticks;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        period == Timeout.InfiniteTimeSpan
            ? base.CreateTimer(callback, state, dueTime, period)
            : new SteadyTimer(
                base.CreateTimer(
                    at =>
                    {
                        callback(at);
                        Interlocked.Increment(ref _ticks);
                    },
                    state,
                    _tick,
                    _tick
                )
            );

    public Task TicksAsync(int count)
    {
        var wanted = Volatile.Read(ref _ticks) + count;
        return Eventually.HoldsAsync($"{count} more ticks", () => Volatile.Read(ref _ticks) >= wanted);
    }

    /// <summary>Stays quick when its owner sets another period.</summary>
    private sealed class SteadyTimer(ITimer timer) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => true;

        public void Dispose() => timer.Dispose();

        public ValueTask DisposeAsync() => timer.DisposeAsync();
    }
}
