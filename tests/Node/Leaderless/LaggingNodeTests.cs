using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Leaderless;

/// <summary>A node that has yet to hear of a table without a leader.</summary>
public sealed class LaggingNodeTests
{
    private const string Table = "/v1/tables/carts";
    private const string Row = Table + "/rows/42";

    [Fact]
    public async Task A_delete_does_not_look_for_the_row_in_the_log()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            await node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
            await node.SendAsync("PUT", "/v1/tables/carts/rows/42", "{}");
        };

        Assert.True((await node.SendAsync("DELETE", "/v1/tables/carts/rows/42", null)).Json.GetProperty("retryable").GetBoolean());
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/carts/rows/42", null)).Status);
    }

    [Theory]
    [InlineData("Raft-Durability: quorum", 200, 404)]
    [InlineData("Idempotency-Key: once", 200, 404)]
    [InlineData("If-Match: *", 400, 200)]
    public async Task Delete_on_a_follower_with_the_dropped_table_reaches_the_copies(string header, int status, int statusOfRead)
    {
        var pair = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.ForwardsProposals = true;
        await leader.SendAsync("PUT", Table, "{}");
        Assert.Equal(404, (await follower.SendAsync("DELETE", Row)).Status);
        follower.Consensus.IsCutOff = true;
        await MakeAgainAsync(leader);

        Assert.Equal(status, (await follower.SendAsync("DELETE", Row, null, header)).Status);
        Assert.Equal(statusOfRead, (await leader.GetAsync(Row)).Status);
    }

    [Fact]
    public async Task Range_delete_overtaken_by_the_definition_is_refused()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        node.Consensus.BeforeProposal = () =>
        {
            node.Consensus.BeforeProposal = null;
            return MakeAgainAsync(node);
        };

        Assert.Equal("method", (await node.SendAsync("DELETE", $"{Table}/rows?all=true")).Field);
    }

    [Fact]
    public async Task Read_at_a_revision_when_the_table_had_no_leader_is_refused()
    {
        await using var node = await TestNode.LeaderAsync();
        var revision = (await node.SendAsync("PUT", Table, """{"leaderless":{}}""")).Revision;
        await node.SendAsync("DELETE", Table);

        Assert.Equal("rev", (await node.GetAsync($"{Row}?rev={revision}")).Field);
        Assert.Equal("rev", (await node.GetAsync($"{Table}/rows?rev={revision}")).Field);
    }

    private static async Task MakeAgainAsync(TestNode node)
    {
        await node.SendAsync("DELETE", Table);
        await node.SendAsync("PUT", Table, """{"leaderless":{}}""");
        Assert.Equal(201, (await node.SendAsync("PUT", Row, "{}")).Status);
    }
}
