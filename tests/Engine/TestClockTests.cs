using Microsoft.Extensions.Time.Testing;

namespace RaftCluster.Tests;

public sealed class TestClockTests
{
    private readonly FakeTimeProvider _machine = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Stall_of_the_machine_counts_as_one_step()
    {
        var clock = new TestClock(_machine);
        var before = clock.GetTimestamp();

        _machine.Advance(TimeSpan.FromMinutes(1));

        Assert.Equal(TestClock.MaxStep, clock.GetElapsedTime(before));
    }

    [Fact]
    public async Task Limit_runs_out_when_the_steps_add_up_to_it()
    {
        var clock = new TestClock(_machine);
        var limited = new TaskCompletionSource().Task.WaitAsync(3 * TestClock.MaxStep, clock, Cancellation);

        for (var steps = 0; steps < 3; steps++)
        {
            Assert.False(limited.IsCompleted);
            _machine.Advance(TestClock.MaxStep);
            _ = clock.GetUtcNow();
        }

        await Assert.ThrowsAsync<TimeoutException>(() => limited);
    }

    [Fact]
    public async Task Due_timer_runs_outside_the_locks_of_its_caller()
    {
        var gate = new Lock();
        var isInside = new TaskCompletionSource<bool>();
        await using var timer = new TestClock(_machine).CreateTimer(
            _ => isInside.SetResult(gate.IsHeldByCurrentThread),
            state: null,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );

        lock (gate)
        {
            timer.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }

        Assert.False(await isInside.Task);
    }

    [Fact]
    public async Task Nodes_of_one_test_share_a_clock() =>
        Assert.Same(TestClock.Current, await Task.Run(() => TestClock.Current, Cancellation));
}
