using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Leaderless;

public sealed class PlacedTableTests
{
    private const string Placed = """{"leaderless":{"n":1,"partitions":4}}""";

    [Fact]
    public async Task Only_a_new_table_without_a_leader_can_be_placed()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/led", "{}");
        await node.SendAsync("PUT", "/v1/tables/all", """{"leaderless":{}}""");

        Assert.Equal(409, (await node.SendAsync("PUT", "/v1/tables/led", Placed)).Status);
        var shared = await node.SendAsync("PUT", "/v1/tables/s", """{"sites":["eu","us"],"leaderless":{"n":1}}""");
        Assert.Equal("sites", shared.Field);
        Assert.Equal("leaderless.partitions", (await node.SendAsync("PUT", "/v1/tables/all", Placed)).Field);
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/all", """{"leaderless":{"n":1}}""")).Status);
        Assert.Contains(
            "is not sharded",
            (await node.GetAsync("/v1/tables/all/placement")).Text,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("""{"n":2}""", "leaderless.n")]
    [InlineData("""{"n":"all"}""", "leaderless.n")]
    [InlineData("""{"n":0}""", "leaderless.n")]
    [InlineData("""{"n":1,"w":2}""", "leaderless.w")]
    [InlineData("""{"partitions":3}""", "leaderless.partitions")]
    [InlineData("""{"partitions":8}""", "leaderless.partitions")]
    public async Task Numbers_that_a_placed_table_cannot_have_are_rejected(string terms, string field)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", Placed);

        var answer = await node.SendAsync("PUT", "/v1/tables/t", $"{{\"leaderless\":{terms}}}");

        Assert.Equal((400, field), (answer.Status, answer.Field));
    }

    [Fact]
    public async Task Counts_of_writes_go_with_a_dropped_table()
    {
        await using var cluster = await TestPlacement.StartAsync(nodes: 1, members: 1, n: 1);
        await cluster[1].PutAsync("k", "1");
        var (copy, partitions) = (cluster[1].Node.Local.Open(), Partitions.Of(cluster[1].Table).ToList());
        Assert.NotEqual(0, partitions.Sum(copy.WriteCounts.Of));

        cluster[1].Drop();

        await Eventually.HoldsAsync("the counts are gone", () => partitions.Sum(copy.WriteCounts.Of) == 0);
    }

    [Fact]
    public async Task Rows_outlive_a_new_definition_and_go_with_a_drop()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t", Placed)).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t/rows/a?ttl=1h", "{}")).Status);
        Assert.Equal(200, (await node.SendAsync("PATCH", "/v1/tables/t/rows/a?ttl=2h")).Status);

        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{}}""")).Status);
        Assert.Equal(200, (await node.GetAsync("/v1/tables/t/rows/a?n=1")).Status);
        Assert.Equal(4, (await node.GetAsync("/v1/tables/t/placement")).Json.GetProperty("partitions").GetInt32());
        Assert.Equal(409, (await node.SendAsync("PATCH", "/v1/members/n1", """{"weight":0}""")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t")).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t", Placed)).Status);
        Assert.Equal(404, (await node.GetAsync("/v1/tables/t/rows/a")).Status);
    }
}
