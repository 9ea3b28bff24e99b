using RaftCluster.Node.Core.Changes;

namespace RaftCluster.Tests.Node.Core.Changes;

public sealed class GatheringTests
{
    [Theory]
    [InlineData(0, 0)]
    [InlineData(100, 0)]
    [InlineData(111, 0)]
    [InlineData(112, 1.008)]
    [InlineData(1_000, 9)]
    [InlineData(20_000, 180)]
    [InlineData(30_000, 200)]
    [InlineData(10_000_000, 200)]
    public void Passes_without_a_pause_rest_nine_times_as_long_within_bounds(int microseconds, double milliseconds) =>
        Assert.Equal(milliseconds, Rests(idle: 0, microseconds / 1000.0, microseconds / 1000.0)[^1], precision: 2);

    [Fact]
    public void One_long_pass_delays_nobody_and_two_do() =>
        Assert.Equal([0, 0, 0, 0, 90], Rests(idle: 0, 0, 10, 0, 10, 10));

    [Fact]
    public void Passes_that_take_a_tenth_of_the_time_never_rest() =>
        Assert.Equal([0, 0, 0, 0], Rests(idle: 9, 1, 1, 1, 1));

    [Fact]
    public void A_long_idle_time_pays_for_a_short_burst_only()
    {
        var (rests, pass) = (new CoalescingDelay(), TimeSpan.FromMilliseconds(10));
        _ = rests.Next(pass, TimeSpan.FromHours(1));

        Assert.Equal(TimeSpan.Zero, rests.Next(pass, TimeSpan.Zero));
        Assert.Equal(TimeSpan.FromMilliseconds(80), rests.Next(pass, TimeSpan.Zero));
    }

    private static double[] Rests(double idle, params double[] passes)
    {
        var rests = new CoalescingDelay();
        return
        [
            .. passes.Select(took =>
                rests.Next(TimeSpan.FromMilliseconds(took), TimeSpan.FromMilliseconds(idle)).TotalMilliseconds
            ),
        ];
    }
}
