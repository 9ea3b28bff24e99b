using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus;

public sealed class SharedTimerTests
{
    private readonly TickedTime _time = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Delays_on_the_clocks_of_machine_and_cluster_share_one_timer()
    {
        var cluster = new ClusterClock(_time, TimeSpan.FromSeconds(1));
        var first = SharedTimer.DelayAsync(SharedTimer.Period, _time, Cancellation);
        var second = SharedTimer.DelayAsync(SharedTimer.Period, cluster, Cancellation);

        Assert.Single(_time.Timers).Fire();
        await Task.WhenAll(first, second);
    }

    [Fact]
    public async Task Delay_of_several_periods_lasts_until_the_last_tick()
    {
        var delay = SharedTimer.DelayAsync(SharedTimer.Period * 3, _time, Cancellation);
        var ticks = 0;
        await Eventually.HoldsAsync(
            "the delay ends",
            () =>
            {
                _time.Timers.Last().Fire();
                ticks++;
                return delay.IsCompleted;
            }
        );
        Assert.InRange(ticks, 3, int.MaxValue);
    }

    [Fact]
    public async Task Timer_ends_without_waiters_and_starts_again_for_one()
    {
        for (var round = 0; round < 2; round++)
        {
            var delay = SharedTimer.DelayAsync(SharedTimer.Period, _time, Cancellation);
            var timer = _time.Timers.ElementAt(round);
            timer.Fire();
            await delay;
            Assert.False(timer.IsDisposed);
            timer.Fire();
            Assert.True(timer.IsDisposed);
        }
    }

    [Fact]
    public async Task Delay_that_is_no_multiple_of_the_period_keeps_its_length()
    {
        var length = SharedTimer.Period * 1.25;
        var delay = SharedTimer.DelayAsync(length, _time, Cancellation);
        var timer = Assert.Single(_time.Timers);
        Assert.Equal(length, timer.Due);
        timer.Fire();
        await delay;
    }

    [Fact]
    public async Task Cancelled_delay_leaves_the_tick_to_the_others()
    {
        using var stop = new CancellationTokenSource();
        var cancelled = SharedTimer.DelayAsync(SharedTimer.Period, _time, stop.Token);
        var other = SharedTimer.DelayAsync(SharedTimer.Period, _time, Cancellation);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);

        Assert.False(other.IsCompleted);
        Assert.Single(_time.Timers).Fire();
        await other;
    }

    [Theory]
    [InlineData(150, 150)]
    [InlineData(300, 200)]
    [InlineData(1000, 1000)]
    public void Rounding_never_lengthens_a_delay(int given, int rounded) =>
        Assert.Equal(TimeSpan.FromMilliseconds(rounded), SharedTimer.RoundDown(TimeSpan.FromMilliseconds(given)));

    /// <summary>A clock whose timers fire only when the test says so.</summary>
    private sealed class TickedTime : TimeProvider
    {
        public ConcurrentQueue<TickedTimer> Timers { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = new TickedTimer(() => callback(state), dueTime);
            Timers.Enqueue(timer);
            return timer;
        }
    }

    private sealed class TickedTimer(Action fire, TimeSpan due) : ITimer
    {
        public TimeSpan Due => due;

        public bool IsDisposed { get; private set; }

        public void Fire() => fire();

        public bool Change(TimeSpan dueTime, TimeSpan period) => true;

        public void Dispose() => IsDisposed = true;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
