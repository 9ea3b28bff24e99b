using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Tests.Chaos;

public sealed class StalenessCheckTests
{
    [Theory]
    [InlineData(300_000, 4, 0)]
    [InlineData(300_001, 4, 1)]
    [InlineData(300_001, 5, 0)]
    public void A_bounded_read_may_miss_only_recent_writes(long begin, long revision, int violations)
    {
        var write = Ops.Write("a", "1", 0, 0, revision: 5);
        var read = Ops.Read("b", null, 0, 0, revision: revision, consistency: Consistency.Bounded);

        Assert.Equal(violations, StalenessCheck.Judge([write, read with { Begin = begin, End = begin }]).Count());
    }
}
