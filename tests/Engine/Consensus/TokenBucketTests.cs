using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus;

public sealed class TokenBucketTests
{
    [Fact]
    public void Bytes_beyond_the_burst_wait_in_their_order_and_a_rest_refills_it()
    {
        var time = new NotingTime();
        var rate = TokenBucket.PerSecond(rate: 1000, capacity: 500, time);
        bool GoesAtOnce(int bytes) => rate.TakeAsync(bytes, TestContext.Current.CancellationToken).IsCompleted;

        Assert.Equal([true, false, false], new[] { GoesAtOnce(500), GoesAtOnce(250), GoesAtOnce(2000) });
        time.Advance(TimeSpan.FromHours(1));
        Assert.Equal([true, false], new[] { GoesAtOnce(500), GoesAtOnce(125) });

        Assert.Equal([250d, 2250d, 125d], time.Waits);
    }

    [Fact]
    public void Rejected_take_costs_nothing()
    {
        var time = new NotingTime();
        var bucket = new TokenBucket(rate: 1, TimeSpan.FromSeconds(10), capacity: 2, time);

        Assert.Equal([true, true, false], new[] { bucket.TryTake(1), bucket.TryTake(1), bucket.TryTake(1) });
        time.Advance(TimeSpan.FromSeconds(10));
        Assert.Equal([false, true, false], new[] { bucket.TryTake(2), bucket.TryTake(1), bucket.TryTake(1) });
    }

    [Fact]
    public void Charge_beyond_the_capacity_blocks_until_it_is_paid()
    {
        var time = new NotingTime();
        var bucket = TokenBucket.PerSecond(rate: 10, capacity: 10, time);

        Assert.Equal(TimeSpan.FromSeconds(4), bucket.Charge(50));
        time.Advance(TimeSpan.FromSeconds(4));
        Assert.False(bucket.TryTake(1));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(bucket.TryTake(10));
    }

    [Fact]
    public void Pacing_waits_only_for_earlier_charges()
    {
        var time = new NotingTime();
        var bucket = TokenBucket.PerSecond(rate: 1000, capacity: 0, time);
        bool GoesAtOnce(int bytes) => bucket.PaceAsync(bytes, TestContext.Current.CancellationToken).IsCompleted;

        Assert.Equal([true, true, false], new[] { GoesAtOnce(500), GoesAtOnce(0), GoesAtOnce(2000) });
        Assert.Equal([500d], time.Waits);
    }

    /// <summary>Notes the milliseconds that are waited for, and never ends a wait.</summary>
    private sealed class NotingTime : FakeTimeProvider
    {
        public List<double> Waits { get; } = [];

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Waits.Add(dueTime.TotalMilliseconds);
            return base.CreateTimer(callback, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }
    }
}
