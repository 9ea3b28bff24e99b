using RaftCluster.Chaos.Ageing;

namespace RaftCluster.Tests.Chaos;

/// <summary>The verdict of <c>chaos ageing</c>.</summary>
public sealed class GrowthCheckTests
{
    [Theory, InlineData(30, false), InlineData(360, true)]
    public void Only_what_grows_to_the_end_is_a_violation(int lastDayOfGrowth, bool isViolation)
    {
        var growth = new Growth("files", noise: 5);
        for (var day = 0; day < 360; day++)
        {
            growth.Add(100 + Math.Min(day, lastDayOfGrowth) + (day % 7 * 10));
        }

        Assert.Equal(isViolation, growth.Check() is not null);
    }
}
