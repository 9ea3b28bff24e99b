using RaftCluster.Chaos.Regions;

namespace RaftCluster.Tests.Chaos.Regions;

/// <summary>The judgement of an outage's additions excuses nothing but the manual's limit.</summary>
public sealed class AdditionTests
{
    private static readonly Success _first = new("eu", Sum: 1, IsReplay: false, FollowsFailover: false);
    private static readonly Success _again = _first with { Site = "us" };

    [Theory]
    [InlineData(nameof(Told.Done), 1, true)]
    [InlineData(nameof(Told.Done), 0, false)]
    [InlineData(nameof(Told.Rejected), 0, true)]
    [InlineData(nameof(Told.Rejected), 1, false)]
    [InlineData(nameof(Told.Unknown), 0, true)]
    [InlineData(nameof(Told.Unknown), 1, true)]
    [InlineData(nameof(Told.Unknown), 2, false)]
    public void Sum_must_agree_with_what_the_client_was_told(string told, int sum, bool isRight) =>
        Assert.Equal(isRight, new Addition(SharedTables.Totals, "a", Enum.Parse<Told>(told), []).IsRight(sum));

    [Fact]
    public void Two_homes_that_each_apply_it_are_wrong_though_the_sum_is_1()
    {
        Assert.False(Done(SharedTables.Accounts, _again).IsRight(1));
        Assert.True(Done(SharedTables.Accounts, _again with { IsReplay = true }).IsRight(1));
    }

    [Fact]
    public void Limit_needs_no_home_no_first_attempt_and_no_failover()
    {
        Assert.True(Done(SharedTables.Totals, _again).MetTheLimit(2));
        Assert.False(Done(SharedTables.Totals, _again).MetTheLimit(3));
        Assert.False(Done(SharedTables.Accounts, _again).MetTheLimit(2));
        Assert.False(Done(SharedTables.Totals, _again with { Sum = 2 }).MetTheLimit(2));
        Assert.False(Done(SharedTables.Totals, _again with { FollowsFailover = true }).MetTheLimit(2));
    }

    private static Addition Done(string table, Success retry) => new(table, "a", Told.Done, [_first, retry]);
}
