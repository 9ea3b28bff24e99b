using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>A node that was down, or that starts from a disk snapshot, with default options.</summary>
[Essential]
public sealed class DowntimeTests
{
    [Fact]
    public async Task Start_from_a_disk_snapshot_repeats_no_fence()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var (node, snapshot) = (cluster.Nodes[0], Path.Combine(cluster.Folder, "snapshot"));
        await node.Client.PutAsync("jobs/1", "open");
        await node.StopAsync();
        FolderCopy.Make(node.Settings.Data, snapshot);
        var lost = await StartAndLockAsync(node);
        await node.StopAsync();

        Directory.Delete(node.Settings.Data, recursive: true);
        Directory.Move(snapshot, node.Settings.Data);

        Assert.InRange(await StartAndLockAsync(node), lost + 1, 1L << 53);
        Assert.Equal(412, (await node.Client.PutAsync("jobs/1", "late", ("Raft-Fence", $"jobs;{lost}"))).Status);
    }

    [Fact]
    public async Task Row_that_expired_while_the_node_was_down_is_gone_at_once()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var node = cluster.Nodes[0];
        Assert.Equal(201, (await node.Client.SendAsync(HttpMethod.Put, "/v1/kv/code?ttl=3s", "493817")).Status);
        var overdue = DateTimeOffset.UtcNow + TimeSpan.FromSeconds(4);
        await node.KillAsync();
        await Eventually.HoldsAsync("the deadline has passed", () => DateTimeOffset.UtcNow > overdue);

        node.Start();
        await node.ReadyAsync();

        Assert.Equal(404, (await node.Client.GetAsync("code", ("Raft-Consistency", "local"))).Status);
        Assert.Equal(201, (await node.Client.PutAsync("code", "new", ("If-None-Match", "*"))).Status);
    }

    [Fact]
    public async Task Retry_of_an_evicted_outcome_is_unknown_after_a_restart()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await cluster.Nodes[0].StopAsync();
        var settings = cluster.Nodes[0].Settings;
        await using var node = new NodeProcess(
            settings with
            {
                Options = [.. settings.Options, "--idempotency-keys", "2"],
            }
        );
        node.Start();
        await node.ReadyAsync();
        for (var key = 0; key <= 2; key++)
        {
            await node.Client.PutAsync("k", $"{key}", ("Idempotency-Key", $"{key}"));
        }

        await node.StopAsync();
        node.Start();
        await node.ReadyAsync();

        var retry = await node.Client.PutAsync(
            "k",
            "0",
            ("Idempotency-Key", "0"),
            ("Idempotency-Repeat", "true; age=3600000")
        );
        Assert.Equal((504, "unknown"), (retry.Status, retry.Outcome));
    }

    private static async Task<long> StartAndLockAsync(NodeProcess node)
    {
        node.Start();
        await node.ReadyAsync();
        var grant = await node.Client.SendAsync(HttpMethod.Put, "/v1/locks/jobs?ttl=1h", body: null);
        return grant.Json.GetProperty("fence").GetInt64();
    }
}
