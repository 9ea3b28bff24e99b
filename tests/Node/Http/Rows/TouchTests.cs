using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary><c>PATCH ?ttl=</c> in tables with a leader.</summary>
public sealed class TouchTests
{
    [Theory, InlineData("/v1/kv/a"), InlineData("/v1/tables/kv/rows/a"), InlineData("/v1/tables/t/rows/a")]
    public async Task Row_moves_to_a_new_lease_or_to_none_and_keeps_its_value(string row)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/tables/t", "{}");
        await node.WriteAsync("PUT", $"{row}?ttl=1m", """{"n":1}""", "Content-Type: application/json");

        var lease = (await node.SendAsync("PATCH", $"{row}?ttl=2h")).Json.GetProperty("lease").GetRawText();

        Assert.Equal("2h", (await node.GetAsync($"/v1/leases/{lease}")).Json.GetProperty("ttl").GetString());
        Assert.Equal((lease, 1), ((await node.GetAsync(row))["Raft-Lease"], LeasesOf(node)));
        await node.WriteAsync("PATCH", $"{row}?ttl=never");
        var read = await node.GetAsync(row);
        Assert.Equal(("""{"n":1}""", "application/json", 0), (read.Text, read["Content-Type"], LeasesOf(node)));
    }

    [Theory]
    [InlineData("/v1/kv/gone?ttl=1h", null, 404)]
    [InlineData("/v1/kv/a?ttl=1h&if-none-match=*", null, 412)]
    [InlineData("/v1/kv/a?ttl=1h", "value", 400)]
    [InlineData("/v1/kv/a", null, 400)]
    [InlineData("/v1/tables/shared/rows/a?ttl=1h", null, 400)]
    public async Task Rejected_touch_makes_no_lease(string target, string? body, int status)
    {
        await using var node = await TestSites.StartAsync("eu");
        await node.WriteAsync("PUT", "/v1/tables/shared", """{"sites":["eu","us"]}""");
        await node.WriteAsync("PUT", "/v1/kv/a", "v");

        Assert.Equal((status, 0), ((await node.SendAsync("PATCH", target, body)).Status, LeasesOf(node)));
    }

    private static int LeasesOf(TestNode node)
    {
        using var rows = node.Store.Read();
        return (int)rows.SizeOf(SystemTables.Leases).Rows;
    }
}
