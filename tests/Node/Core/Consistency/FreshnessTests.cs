using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Node.Core.Consistency;

public sealed class FreshnessTests
{
    [Fact]
    public void Staleness_is_unknown_before_the_first_read_index() =>
        Assert.Null(new Freshness(new FakeTimeProvider()).Staleness);

    [Fact]
    public void Freshness_counts_from_when_the_newest_proof_began()
    {
        var clock = new FakeTimeProvider();
        var freshness = new Freshness(clock);
        var early = clock.GetTimestamp();
        clock.Advance(TimeSpan.FromMilliseconds(30));
        var late = clock.GetTimestamp();
        clock.Advance(TimeSpan.FromMilliseconds(20));

        freshness.Record(new ReadIndex(9, late));
        Assert.Equal(TimeSpan.FromMilliseconds(20), freshness.Staleness);

        // A proof that began before and arrives after says nothing new.
        freshness.Record(new ReadIndex(8, early));
        Assert.Equal(TimeSpan.FromMilliseconds(20), freshness.Staleness);

        clock.Advance(TimeSpan.FromMilliseconds(5));
        Assert.Equal(TimeSpan.FromMilliseconds(25), freshness.Staleness);
    }
}
