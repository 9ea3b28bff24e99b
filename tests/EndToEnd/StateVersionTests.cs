using System.Text.Json;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>The first request that needs a newer entry, and who joins afterwards.</summary>
[Long]
public sealed class StateVersionTests : ClusterTests
{
    private protected override string[] Options => ["--state-version", "2"];

    [Fact]
    public async Task First_newer_entry_keeps_its_place_in_a_batch_and_joiners_know_of_it()
    {
        // As after an upgrade: the cluster has an old state version, and all nodes can apply more.
        await Eventually.HoldsAsync("the leader knows every member's version, and the cluster has begun", IsBegunAsync);
        await TestCluster.KillAsync([.. Cluster.Nodes]);
        Cluster.Nodes.ToList().ForEach(held => held.StartWith());
        await Cluster.ReadyAsync();
        var node = Cluster.Nodes[1];
        Assert.Equal(2, await VersionAsync(node));
        var batch = await node.Client.SendAsync(
            HttpMethod.Post,
            "/v1/batch",
            """
            {"items":[{"op":"put","key":"a","value":"1"},{"if":[{"key":"a","value":0,"op":"ge"}],"then":[{"op":"add","key":"a"}]},
            {"op":"put","key":"a","value":"100"}]}
            """
        );

        Assert.Equal(
            ["(201, 1)", "(200, 2)", "(200, 3)"],
            JsonElement
                .Parse(batch.Text)
                .GetProperty("items")
                .EnumerateArray()
                .Select(item => $"({item.GetProperty("status")}, {item.GetProperty("revision")})")
        );
        Assert.Equal("100", (await node.Client.GetAsync("a")).Text);
        Assert.Equal(3, await VersionAsync(node));

        // It notes what it is told: were that less, it could lower the cluster's version one day.
        var joined = await Cluster.JoinAsync(node);
        await joined.StopAsync();
        joined.Start();
        await joined.ReadyAsync();
        Assert.Equal(3, await VersionAsync(joined));
    }

    /// <summary>A change of the members waits until a new cluster has its state version.</summary>
    private async Task<bool> IsBegunAsync()
    {
        var answer = await Cluster.Nodes[0].Client.SendAsync(HttpMethod.Post, "/v1/cluster/upgrade", body: null);
        return answer.Text.Contains(
            "n1 supports up to 2, n2 supports up to 2, n3 supports up to 2",
            StringComparison.Ordinal
        );
    }

    private static async Task<int> VersionAsync(NodeProcess node) =>
        JsonElement
            .Parse((await node.Client.SendAsync(HttpMethod.Get, "/v1/cluster", body: null)).Text)
            .GetProperty("stateVersion")
            .GetInt32();
}
