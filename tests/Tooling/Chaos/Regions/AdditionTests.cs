using RaftCluster.Chaos.Regions;

namespace RaftCluster.Tests.Chaos.Regions;

/// <summary>The judgement of an outage's additions excuses nothing.</summary>
public sealed class AdditionTests
{
    private static readonly Success _first = new("eu", Sum: 1, IsReplay: false);
    private static readonly Success _again = _first with { Site = "us" };

    [Theory]
    [InlineData(nameof(Told.Done), 1, true)]
    [InlineData(nameof(Told.Done), 0, false)]
    [InlineData(nameof(Told.Done), 2, false)]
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

    private static Addition Done(string table, Success retry) => new(table, "a", Told.Done, [_first, retry]);
}
