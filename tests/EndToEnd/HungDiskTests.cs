using RaftCluster.Chaos.Faults;
using RaftCluster.Client;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node's disk hangs. Requests have minutes, so only the node's own judgement ends them.</summary>
[Long]
public sealed class HungDiskTests : ClusterTests
{
    private const DiskCalls Writes = DiskCalls.Write | DiskCalls.PositionedWrite | DiskCalls.Sync | DiskCalls.DataSync;

    private protected override string[] Options => ["--wait", "5m"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Clients_move_on_and_the_node_returns_with_its_disk(bool leads)
    {
        var hung = await PrepareAsync(leads);
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [hung.Settings.Http, .. Cluster.Others(hung).Select(node => node.Settings.Http)],
                Patience = TimeSpan.FromMinutes(5),
            }
        );
        await using var feed = client.Follow(new() { Table = "kv", From = 0 }).GetAsyncEnumerator(Cancellation);
        Assert.True(await feed.MoveNextAsync());
        using var http = new HttpClient { BaseAddress = hung.Settings.Http };
        using var create = new HttpRequestMessage(HttpMethod.Post, "/v3/watch")
        {
            Content = new StringContent("""{"create_request":{"key":"YQ=="}}"""),
        };
        using var watch = await http.SendAsync(create, HttpCompletionOption.ResponseHeadersRead, Cancellation);

        NodeShim.Hang(Cluster.Folder, hung.Id, Writes);
        await client.PutAsync("after", "1"u8.ToArray(), null, Cancellation);

        Assert.True(await feed.MoveNextAsync());
        Assert.Equal("after", feed.Current.Changes[0].Key);
        Assert.Contains(
            "server stopped",
            await watch.Content.ReadAsStringAsync(Cancellation),
            StringComparison.Ordinal
        );
        await AssertWithdrawnAsync(hung);

        NodeShim.Hang(Cluster.Folder, hung.Id, DiskCalls.None);
        await Cluster.ReadyAsync();
        Assert.Equal(1, (await hung.Client.GetAsync("after")).Number("Raft-Version"));
    }

    [Fact]
    public async Task Idle_follower_notices_and_is_not_made_the_leader()
    {
        var hung = await PrepareAsync(leads: false);
        var leader = await Cluster.LeaderAsync();

        NodeShim.Hang(Cluster.Folder, hung.Id, DiskCalls.DataSync);

        await AssertWithdrawnAsync(hung);
        await Eventually.HoldsAsync(
            "the leader knows",
            async () => (await GetAsync(leader, "/v1/cluster")).Text.Contains("stalled", StringComparison.Ordinal)
        );
        Assert.Contains("has a stalled disk", (await TransferAsync(leader, hung)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merged_write_that_waits_for_the_disk_ends_with_its_true_outcome()
    {
        const string row = "/v1/tables/carts/rows/a";
        var hung = await PrepareAsync(leads: false);
        await hung.Client.SendAsync(HttpMethod.Put, "/v1/tables/carts", """{"leaderless":{},"conflicts":"merge"}""");
        await Eventually.HoldsAsync(
            "the table takes writes",
            async () => (await hung.Client.SendAsync(HttpMethod.Put, row, "{}")).Status < 300
        );

        NodeShim.Hang(Cluster.Folder, hung.Id, Writes);
        var write = await hung.Client.SendAsync(HttpMethod.Put, row, """{"tea":1}""");
        NodeShim.Hang(Cluster.Folder, hung.Id, DiskCalls.None);

        await Cluster.ReadyAsync();
        var isStored = (await GetAsync(hung, $"{row}?r=all")).Text.Contains("tea", StringComparison.Ordinal);
        Assert.True(write.Outcome == "unknown" || (write.Outcome == "not-applied" && !isStored), write.ToString());
    }

    [Fact]
    public async Task Healthy_voter_is_not_removed_just_after_an_idle_one_has_hung()
    {
        var hung = await PrepareAsync(leads: false);
        var leader = await Cluster.LeaderAsync();
        var healthy = Cluster.Others(leader).First(node => node != hung);

        NodeShim.Hang(Cluster.Folder, hung.Id, Writes);
        var removal = await leader.Client.SendAsync(HttpMethod.Delete, $"/v1/members/{healthy.Id}", body: null);
        NodeShim.Hang(Cluster.Folder, hung.Id, DiskCalls.None);

        Assert.Equal(409, removal.Status);
        Assert.Contains("its disk is stalled", removal.Text, StringComparison.Ordinal);
    }

    private static async Task AssertWithdrawnAsync(NodeProcess node)
    {
        await node.SaysAsync("since its disk is stalled");
        var write = await node.Client.PutAsync("rejected", "1");
        Assert.Equal(("no-leader", "not-applied", 0L), (write.Code, write.Outcome, write.Number("Retry-After")));
        Assert.Equal(200, (await node.Client.GetAsync("a", ("Raft-Consistency", "local"))).Status);

        var put = await PostAsync(node, "/v3/kv/put", """{"key":"YQ=="}""");
        Assert.Contains("there is no connection available", put.Text, StringComparison.Ordinal);
        Assert.Equal(200, (await PostAsync(node, "/v3/kv/range", """{"key":"YQ==","serializable":true}""")).Status);

        var view = (await GetAsync(node, "/v1/cluster")).Json;
        Assert.Equal(
            ("follower", "stalled"),
            (view.GetProperty("role").GetString(), view.GetProperty("diskHealth").GetString())
        );
        Assert.Contains(
            "[-]store: its disk is stalled",
            (await GetAsync(node, "/readyz")).Text,
            StringComparison.Ordinal
        );
        Assert.Contains(
            "raftcluster_disk_stalled 1\n",
            (await GetAsync(node, "/metrics")).Text,
            StringComparison.Ordinal
        );
    }

    /// <summary>Restarts a node with the library that holds its calls, and writes the row <c>a</c>.</summary>
    private async Task<NodeProcess> PrepareAsync(bool leads)
    {
        var node = Cluster.Others(await Cluster.LeaderAsync()).First();
        var shim = await CrashAtCall.MakeAsync(Cluster.Folder, node.Id);
        Assert.Equal(0, await node.StopAsync());
        node.Start(shim.Environment);
        await node.ReadyAsync();
        await Cluster.SameStateAsync((await node.Client.PutAsync("a", "1")).Number("Raft-Revision"));
        if (leads)
        {
            await Eventually.HoldsAsync("it leads", async () => (await TransferAsync(node, node)).Status == 200);
        }

        return node;
    }

    private static Task<Answer> TransferAsync(NodeProcess through, NodeProcess to) =>
        PostAsync(through, "/v1/cluster/leader", $$"""{"to":"{{to.Id}}"}""");

    private static Task<Answer> GetAsync(NodeProcess node, string path) =>
        node.Client.SendAsync(HttpMethod.Get, path, body: null);

    private static Task<Answer> PostAsync(NodeProcess node, string path, string json) =>
        node.Client.SendAsync(HttpMethod.Post, path, json);
}
