using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Files;

/// <summary>All nodes lack a file, so none can rebuild the others.</summary>
[Long]
public sealed class ReturnedFileTests : ClusterTests
{
    [Theory, InlineData("store", "*.sst"), InlineData("log", "*.log")]
    public async Task Waiting_cluster_starts_once_the_file_is_back(string folder, string pattern)
    {
        var rows = new KnownRows();
        var nodes = Cluster.Nodes.ToList();
        await KnownRows.CreateTableAsync(nodes[0]);
        await rows.WriteAsync(nodes[0], "before");
        await Cluster.SameStateAsync(rows.Revision);
        await SweptCluster.StopAsync(nodes);
        var files = nodes.ToDictionary(
            node => node,
            node => Directory.GetFiles(Path.Combine(node.Settings.Data, folder), pattern).Max()!
        );
        foreach (var (node, file) in files)
        {
            File.Move(file, SweptCluster.CopyOf(node, folder));
            node.Start();
        }

        await Task.WhenAll(nodes.Select(node => node.SaysAsync("is being rebuilt")));
        foreach (var (node, file) in files)
        {
            File.Copy(SweptCluster.CopyOf(node, folder), file, overwrite: true);
        }

        await Task.WhenAll(nodes.Select(rows.RequireAsync));
    }
}
