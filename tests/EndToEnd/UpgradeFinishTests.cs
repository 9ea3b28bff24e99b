using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.StateMachine;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd;

/// <summary>The state version with which a cluster begins. <c>tests/Compatibility</c> upgrades real ones.</summary>
[Long]
public sealed class UpgradeFinishTests
{
    [Fact]
    public async Task New_cluster_has_the_newest_formats_with_its_first_write()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var node = cluster.Nodes[0];
        _ = await node.Client.PutAsync("a", "1");

        Assert.Equal(EntryFormats.Floor, UpgradeState.Floor);
        Assert.Contains(
            $"state version {EntryCodec.Format}: the newest formats",
            await RunAsync(node, 0, "status"),
            StringComparison.Ordinal
        );
        using var finished = JsonDocument.Parse(await RunAsync(node, 0, "upgrade", "finish", "--json"));
        Assert.Equal(EntryCodec.Format, finished.RootElement.GetProperty("stateVersion").GetInt32());
    }

    private static async Task<string> RunAsync(NodeProcess node, int code, params string[] arguments)
    {
        var run = await RaftctlRun.OfAsync([node], arguments);
        Assert.True(code == run.ExitCode, run.Error);
        return run.Out + run.Error;
    }
}
