using System.Text.Json;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>The leases of a dropped table are removed after the drop, whatever happens to the cluster meanwhile.</summary>
[Long]
public sealed class DroppedLeaseTests : ClusterTests
{
    private const int Rows = 20_000;

    [Fact]
    public async Task Next_leader_and_a_restored_cluster_finish_the_sweep()
    {
        var (full, more) = (Path.Combine(Cluster.Folder, "full"), Path.Combine(Cluster.Folder, "more"));
        var leader = await Cluster.LeaderAsync();
        await SendAsync(leader, HttpMethod.Put, "/v1/kv/kept?ttl=1h", "v");
        await SendAsync(leader, HttpMethod.Put, "/v1/tables/t", "{}");
        foreach (var keys in Enumerable.Range(0, Rows).Chunk(500))
        {
            var puts = keys.Select(static key =>
                $$"""{"op":"put","table":"t","key":"{{key}}","value":{},"ttl":"1h"}"""
            );
            await SendAsync(leader, HttpMethod.Post, "/v1/batch", $$"""{"items":[{{string.Join(',', puts)}}]}""");
        }

        await RaftctlAsync("backup", "save", full);
        Assert.Equal(Rows + 1, await StoredLeasesAsync(leader));

        // The sweep takes 40 entries, one after another.
        var dropped = (await SendAsync(leader, HttpMethod.Delete, "/v1/tables/t")).GetProperty("revision").GetInt64();
        await leader.KillAsync();

        await WaitForSweepAsync(await Cluster.LeaderAsync());
        leader.Start();
        await leader.ReadyAsync();
        await Cluster.SameStateAsync(dropped + 40);

        await RaftctlAsync("backup", "save", more, "--since", full);
        await using var restored = new NodeProcess(
            TestCluster.NewSettings("r1", Path.Combine(Cluster.Folder, "r1"), Options)
        );
        var settings = restored.Settings;
        string[] place = ["--data", settings.Data, "--node", "r1", "--http", settings.Url, "--peer", settings.Peer];
        await RaftctlAsync([
            "backup",
            "restore",
            full,
            more,
            "--to-revision",
            $"{dropped + 1}",
            "--cluster",
            "test",
            .. place,
        ]);
        restored.Start();
        await restored.ReadyAsync();
        await WaitForSweepAsync(restored);
    }

    private static async Task WaitForSweepAsync(NodeProcess node)
    {
        await Eventually.HoldsAsync("only one lease is stored", async () => await StoredLeasesAsync(node) == 1);
        Assert.Equal(200, (await node.Client.GetAsync("kept")).Status);
    }

    private static async Task<long?> StoredLeasesAsync(NodeProcess node) =>
        await node.Client.SendAsync(HttpMethod.Get, "/v1/tables/$leases/rows?count=true", body: null)
            is { Status: 200 } counted
            ? counted.Json.GetProperty("count").GetInt64()
            : null;

    private static async Task<JsonElement> SendAsync(
        NodeProcess node,
        HttpMethod method,
        string path,
        string? body = null
    )
    {
        var answer = await node.Client.SendAsync(method, path, body);
        Assert.True(answer.Status is 200 or 201, $"{path}: {answer}");
        return answer.Json;
    }

    private async Task RaftctlAsync(params string[] words) =>
        (await RaftctlRun.OfAsync(Cluster.Nodes, words)).Succeeds();
}
