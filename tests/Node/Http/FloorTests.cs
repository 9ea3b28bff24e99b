using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A node whose data is below the lowest state version that it writes.</summary>
public sealed class FloorTests
{
    private const int Below = EntryFormats.Floor - 1;

    [Theory]
    [InlineData("PUT", "/v1/kv/a?wait=50ms", "2")]
    [InlineData("POST", "/v1/leases?wait=50ms", """{"ttl":"1m"}""")]
    [InlineData("PUT", "/v1/tables/t?wait=50ms", "{}")]
    public async Task Follower_serves_reads_and_forwards_no_write(string method, string target, string body)
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await leader.SendAsync("PUT", "/v1/kv/a", "1");
        follower.Consensus.StateVersion = Below;

        var rejected = await follower.SendAsync(method, target, body);

        Assert.Equal((503, "not-applied"), (rejected.Status, rejected.Outcome));
        Assert.Contains("raftctl upgrade finish", rejected.Text, StringComparison.Ordinal);
        Assert.Equal(1, leader.Store.Applied.Revision);
        Assert.Equal("1", (await follower.SendAsync("GET", "/v1/kv/a")).Text);
    }

    [Theory]
    [InlineData("PUT", "/v1/tables/t/rows/a?wait=50ms", """{"n":2}""")]
    [InlineData("DELETE", "/v1/tables/t/rows/a?wait=50ms", null)]
    [InlineData("PATCH", "/v1/tables/t/rows/a?ttl=2h&wait=50ms", null)]
    public async Task Leaderless_table_serves_reads_and_takes_no_write(string method, string target, string? body)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{"ttl":"1h"}}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"n":1}""");
        node.Consensus.StateVersion = Below;

        var rejected = await node.SendAsync(method, target, body);

        Assert.Equal((503, "not-applied"), (rejected.Status, rejected.Outcome));
        Assert.Contains("state version 9", rejected.Text, StringComparison.Ordinal);
        Assert.Equal("""{"n":1}""", (await node.GetAsync("/v1/tables/t/rows/a")).Text);
    }

    [Fact]
    public async Task Waiting_write_goes_on_once_the_raise_is_applied()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        follower.Consensus.StateVersion = Below;
        var write = follower.SendAsync("PUT", "/v1/kv/a?wait=1m", "1");
        await Eventually.HoldsAsync("the write has met the floor", () => follower.Consensus.FloorChecks > 1);

        follower.Consensus.StateVersion = EntryFormats.Floor;
        await leader.SendAsync("PUT", "/v1/kv/b", "any entry");

        Assert.Equal(201, (await write).Status);
    }

    [Fact]
    public async Task Node_is_not_ready_and_says_why()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.StateVersion = Below;

        var answer = await node.SendAsync("GET", "/readyz");

        Assert.Equal(503, answer.Status);
        Assert.Contains("state version 9", answer.Text, StringComparison.Ordinal);
    }
}
