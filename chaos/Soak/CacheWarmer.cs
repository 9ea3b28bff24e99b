using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Soak;

/// <summary>
/// Fills the block caches that restarts have emptied. The workloads fill them so slowly that it would look like a leak.
/// </summary>
internal static class CacheWarmer
{
    private const int RowBytes = 32 << 10;

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(30);

    /// <summary>Each size exceeds what that store keeps in memory, with the heap of <see cref="SoakSetup"/>.</summary>
    public static async Task RunAsync(NodeGroup group, NodeProcess otherSite)
    {
        await FillAsync([otherSite], $"/v1/kv/{LedgerClient.FillerPrefix}", mebibytes: 60);
        await FillAsync([.. group.Nodes, .. group.Replicas], $"/v1/kv/{LedgerClient.FillerPrefix}", mebibytes: 60);
        await FillAsync(group.Nodes, $"/v1/tables/{Workload.Copied}/rows/", mebibytes: 40);
    }

    private static async Task FillAsync(IReadOnlyList<NodeProcess> nodes, string path, int mebibytes)
    {
        var rows = Enumerable.Range(0, (mebibytes << 20) / RowBytes).Select(row => $"{path}warm-{row}").ToList();

        // The history keeps a filler's value only up to its slash.
        await SendAllAsync(nodes[0], "PUT", rows, $$"""{"v":"/{{new string('x', RowBytes)}}"}""");
        await Task.WhenAll(nodes.Select(node => SendAllAsync(node, "GET", rows)));
        await SendAllAsync(nodes[0], "DELETE", rows);
    }

    private static async Task SendAllAsync(NodeProcess node, string method, List<string> rows, string? body = null)
    {
        using var connection = new HttpConnection(node.Http);
        var header = method == "GET" ? ("Raft-Consistency", "local") : ("Content-Type", "application/json");
        foreach (var row in rows)
        {
            HttpAnswer? last = null;
            async Task<bool> IsDoneAsync() =>
                (last = await connection.SendAsync(method, row, body, header)).Status is < 300 or 404;
            if (!await Until.IsAsync(_bound, IsDoneAsync))
            {
                throw new HarnessException($"{node.Id} rejects {method} {row}: {last?.Text}");
            }
        }
    }
}
