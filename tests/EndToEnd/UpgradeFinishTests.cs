using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.StateMachine;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>The state version with which a cluster begins, and how an operator raises it.</summary>
[Long]
public sealed class UpgradeFinishTests
{
    [Fact]
    public async Task New_cluster_has_the_newest_formats_with_its_first_write()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var node = cluster.Nodes[0];
        _ = await node.Client.PutAsync("a", "1");

        Assert.Equal(EntryCodec.Format, StatusReport.NewestStateVersion);
        Assert.Equal(
            RaftCluster.Node.Consensus.ClusterConfiguration.FirstNeedingAllVoters - 1,
            StatusReport.LastRaisedWithoutAll
        );
        Assert.Contains(
            "state version 10: the newest formats",
            await RunAsync(node, 0, "status"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Cluster_that_was_held_back_keeps_its_version_until_finished()
    {
        await using var cluster = await TestCluster.StartAsync(1, "--state-version", "3");
        var node = cluster.Nodes[0];
        _ = await node.Client.PutAsync("a", "1");
        Assert.Contains("3 of 10: held back by n1", await RunAsync(node, 0, "status"), StringComparison.Ordinal);
        var refusal = await RunAsync(node, ExitCodes.Rejected, "upgrade", "finish");
        Assert.Contains("n1 supports up to 3", refusal, StringComparison.Ordinal);

        await node.StopAsync();
        node.StartWith();
        await cluster.ReadyAsync();
        _ = await node.Client.PutAsync("a", "2");
        Assert.Contains("3 of 10: a rollback is possible", await RunAsync(node, 0, "status"), StringComparison.Ordinal);

        Assert.Contains("state version 10", await RunAsync(node, 0, "upgrade", "finish"), StringComparison.Ordinal);
        using var again = JsonDocument.Parse(await RunAsync(node, 0, "upgrade", "finish", "--json"));
        Assert.Equal(10, again.RootElement.GetProperty("stateVersion").GetInt32());
    }

    private static async Task<string> RunAsync(NodeProcess node, int code, params string[] arguments)
    {
        var run = await RaftctlRun.OfAsync([node], arguments);
        Assert.True(code == run.ExitCode, run.Error);
        return run.Out + run.Error;
    }
}
