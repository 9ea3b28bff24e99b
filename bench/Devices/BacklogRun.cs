using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench.Devices;

/// <summary>What a device's offline writes are.</summary>
internal enum Backlog
{
    /// <summary>Each inserts a row.</summary>
    Rows,

    /// <summary>All change the same row.</summary>
    Edits,

    /// <summary>All change the same row, and the cluster rejects them.</summary>
    Rejected,
}

/// <summary>Measures the processor time in which a device uploads its offline writes, and reads them back.</summary>
internal sealed class BacklogRun(string program, string folder, CancellationToken stop)
{
    public const string Head = """
        | Backlog | Writes | Device, s | For each write | Node, s | For each write |
        |---|--:|--:|--:|--:|--:|
        """;

    /// <summary>Starts a node and a device, and returns a line of the table.</summary>
    public async Task<string> MeasureAsync(Backlog backlog, int writes)
    {
        var data = Path.Combine(folder, $"{backlog}-{writes}");
        await using var servers = new RaftServers(program, data) { Count = 1 };
        await servers.StartAsync(stop);
        var server = new JsonServer(await servers.NodeAsync(Load.Via.Leader, stop));
        _ = await server.SendAsync("PUT", "/v1/tables/tasks", DevicesRun.Definition, stop);
        using var device = new TaskApp(Path.Combine(data, "device.db"), server.Url);

        // After a first sync, the writes come back by the feed and not by a listing.
        await device.RunAllAsync(["add one first", "sync"], stop);
        if (backlog == Backlog.Rejected)
        {
            const string Other = """{"title":"other","hours":0,"done":false}""";
            _ = await server.SendAsync("PUT", "/v1/tables/tasks/rows/ada/one", Other, stop);
        }

        await device.RunAllAsync(
            Enumerable.Range(0, writes).Select(at => backlog == Backlog.Rows ? $"add {at} task" : $"title one {at}"),
            stop
        );

        var (deviceBefore, nodeBefore) = (device.ProcessorTime, ProcessorTimeOf(servers));
        _ = await device.RunAsync("sync", stop);
        var (onDevice, onNode) = (device.ProcessorTime - deviceBefore, ProcessorTimeOf(servers) - nodeBefore);

        var counted = await server.SendAsync("GET", "/v1/tables/tasks/rows?count=true", null, stop);
        DevicesRun.Expect(backlog == Backlog.Rows ? writes + 1 : 1, counted!.Value.GetProperty("count").GetInt64());
        DevicesRun.Expect(backlog == Backlog.Rejected ? writes : 0, (await device.RunAsync("refused", stop)).Lines);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"| {backlog} | {writes:N0} | {onDevice.TotalSeconds:F2} | {onDevice.TotalMicroseconds / writes:F0} µs | "
                + $"{onNode.TotalSeconds:F2} | {onNode.TotalMicroseconds / writes:F0} µs |"
        );
    }

    private static TimeSpan ProcessorTimeOf(RaftServers servers)
    {
        using var node = Process.GetProcessById(servers.ProcessIds[0]);
        return node.TotalProcessorTime;
    }
}
