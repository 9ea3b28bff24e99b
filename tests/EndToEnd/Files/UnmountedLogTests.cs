using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>Unlike <see cref="SweptCluster"/>, this cluster has never truncated its log.</summary>
[Long]
public sealed class UnmountedLogTests : ClusterTests
{
    [Theory, InlineData(1), InlineData(3)]
    public async Task Start_without_the_log_keeps_the_leaderless_rows(int count)
    {
        var rows = new KnownRows();
        var nodes = Cluster.Nodes.Take(count).ToList();
        await KnownRows.CreateTableAsync(nodes[0]);
        await rows.WriteAsync(nodes[0], "before");
        await Cluster.SameStateAsync(rows.Revision);
        await SweptCluster.StopAsync(nodes);
        foreach (var node in nodes)
        {
            Directory.Move(LogOf(node), SweptCluster.CopyOf(node, "log"));
            Directory.CreateDirectory(LogOf(node));
            node.Start();
        }

        await Task.WhenAll(nodes.Select(node => node.SaysAsync("is being rebuilt")));
        await Task.WhenAll(nodes.Select(node => count == 1 ? rows.RequireAsync(node) : node.LiveAsync()));
        await SweptCluster.StopAsync(nodes);
        foreach (var node in nodes)
        {
            FileFaults.Delete(LogOf(node));
            Directory.Move(SweptCluster.CopyOf(node, "log"), LogOf(node));
            node.Start();
        }

        await Task.WhenAll(nodes.Select(rows.RequireAsync));
        Assert.Empty(nodes.SelectMany(node => Directory.GetFiles(node.Settings.Data, "leaderless.lost-*")));
    }

    private static string LogOf(NodeProcess node) => Path.Combine(node.Settings.Data, "log");
}
