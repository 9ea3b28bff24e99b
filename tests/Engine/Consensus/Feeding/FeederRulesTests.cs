using RaftCluster.Node.Consensus.Feeding;

namespace RaftCluster.Tests.Consensus.Feeding;

/// <summary>Whom the leader n1 chooses. Entry 10 lists the members, and the timeout is one second.</summary>
public sealed class FeederRulesTests
{
    private readonly FeederRules _rules = new("n1", TimeSpan.FromSeconds(1));

    [Fact]
    public void Replicas_without_a_zone_are_spread_over_the_near_followers()
    {
        FeedView[] replicas = [Replica("r1"), Replica("r2"), Replica("r3"), Replica("r4")];
        var far = Voter("n4") with { IsNear = false };

        Assert.Equal("n1 n1 n1 n1", At(0, [far, .. replicas]));
        Assert.Equal("n2 n2 n2 n2", At(0, [Voter("n2"), far, .. replicas]));
        Assert.Equal("n3 n3 n2 n2", At(0, [Voter("n2"), Voter("n3"), far, .. replicas]));
    }

    [Fact]
    public void A_zone_is_fed_by_its_voter_or_else_by_the_replica_that_has_most()
    {
        FeedView[] replicas = [Replica("r1", "b", 0), Replica("r2", "b"), Replica("r3", "b", 15), Replica("r4", "c")];

        Assert.Equal("r2 n1 r2 n1", At(0, [Voter("n2", "a"), .. replicas]));
        Assert.Equal("n2 n2 n2 n1", At(0, [Voter("n2", "b"), .. replicas]));
    }

    [Fact]
    public void New_replicas_wait_briefly_for_the_first_snapshot_to_begin()
    {
        var first = Replica("r1", "b", 0) with { IsHealthy = false };
        var second = first with { Id = "r2" };

        Assert.Equal("n1 r1", At(0, first, second));
        Assert.Equal("n1 n1", At(1.1, first, second));
    }

    [Fact]
    public void New_replicas_wait_for_the_one_that_gets_the_snapshot()
    {
        var (first, second) = (Replica("r1", "b", 0), Replica("r2", "b", 0));
        At(0, first, second);

        Assert.Equal("n1 r1", At(600, first with { GetsSnapshot = true }, second));
        Assert.Empty(_rules.ReplicasToFeed("r1"));
        At(600.1, first with { Match = 10 }, second);
        Assert.Equal(["r2"], _rules.ReplicasToFeed("r1"));
    }

    [Fact]
    public void Leader_takes_over_without_progress_and_retries_ever_more_rarely()
    {
        FeedView[] members = [Voter("n2"), Replica("r1")];
        At(0, members);
        _rules.OnReport("n2", ["r1"], TimeSpan.FromSeconds(1));

        double[] times = [2, 3, 12, 13, 15, 34, 35];
        Assert.Equal(["n2", "n1", "n1", "n2", "n1", "n1", "n2"], times.Select(time => At(time, members)).ToArray());
    }

    [Fact]
    public void A_feeder_that_has_lost_its_log_loses_its_replicas()
    {
        At(0, Voter("n2"), Replica("r1"));

        Assert.Equal("n1", At(2, Voter("n2") with { Match = 0 }, Replica("r1")));
    }

    [Theory, InlineData(10, null, "n3"), InlineData(90, null, "n2"), InlineData(10, "b", "n2")]
    public void Feeder_that_lags_for_seconds_is_replaced_within_its_zone(int rate, string? zone, string feeder)
    {
        for (var second = 0; second < 12; second++)
        {
            var (slow, fast) = (20 + (rate * second), 20 + (100 * second));
            At(
                second,
                Voter("n2", zone) with
                {
                    Match = slow,
                },
                Voter("n3") with
                {
                    Match = fast,
                },
                Replica("r1", zone, slow)
            );
            _rules.OnReport(_rules.FeederOf("r1")!, ["r1"], TimeSpan.FromSeconds(second));
        }

        Assert.Equal(feeder, _rules.FeederOf("r1"));
    }

    [Fact]
    public void An_outage_of_a_whole_zone_changes_no_feeder()
    {
        FeedView[] zone = [Replica("r1", "b"), Replica("r2", "b")];
        At(0, zone);

        Assert.Equal("n1 r1", At(60, [.. zone.Select(replica => replica with { Responds = false })]));
    }

    private static FeedView Voter(string id, string? zone = null) => new(id, zone, IsReplica: false, Match: 20);

    private static FeedView Replica(string id, string? zone = null, long match = 20) =>
        new(id, zone, IsReplica: true, match);

    private string At(double seconds, params FeedView[] members)
    {
        _rules.Update(members, configuration: 10, TimeSpan.FromSeconds(seconds));
        return string.Join(' ', members.Where(member => member.IsReplica).Select(member => _rules.FeederOf(member.Id)));
    }
}
