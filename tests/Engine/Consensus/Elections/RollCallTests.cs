using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Elections;

public sealed class RollCallTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Nodes_that_start_together_wait_for_no_election_timeout()
    {
        await using var cluster = TestCluster.Make(3);
        cluster.Time = new FakeTimeProvider();
        foreach (var member in cluster.Members.Reverse())
        {
            await cluster.StartAsync(member.Id);
        }

        var leader = await cluster.LeaderAsync(Cancellation);

        // The clock stands still, so no silence is ever long enough; and only the first one asks.
        Assert.Equal("n1", leader.Status.Self.Id);
    }

    [Fact]
    public async Task The_first_one_deposes_nobody_when_it_starts_again()
    {
        // Longer than a busy machine's pauses.
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { ElectionTimeout = TimeSpan.FromSeconds(5) }
        );
        var leader = await cluster.LeaderAsync(Cancellation);
        if (leader.Status.Self.Id == "n1")
        {
            Assert.IsType<LeadershipResult.Done>(await leader.HandOverAsync("n2", Cancellation));
            leader = cluster["n2"];
        }

        var term = leader.Status.Term;
        await cluster.StopAsync("n1");
        await cluster.StartAsync("n1");
        await cluster["n1"].WaitForLeaderAsync(Cancellation);

        Assert.Equal(term, leader.Status.Term);
        Assert.Equal(leader.Status.Self, cluster["n1"].Status.Leader);
    }
}
