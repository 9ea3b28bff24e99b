using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench.Devices;

/// <summary>Times the upload of writes that were made offline, and a new device's first download.</summary>
internal sealed class DevicesRun(string folder, int writes, int rows, CancellationToken stop)
{
    public const string Head = """
        | Product | Writes | Upload, s | Rows | First download, rows/s |
        |---|--:|--:|--:|--:|
        """;

    public const string Definition = """
        {"conflicts":"merge","columns":[{"name":"title","type":"string"},
        {"name":"hours","type":"number","merge":"sum"},{"name":"done","type":"boolean"}]}
        """;

    private static readonly string _job = $$"""{"title":"{{ISitePair.Text}}","hours":0,"done":false}""";

    /// <summary>Three nodes, and devices whose processes have just started.</summary>
    public async Task<string> MeasureAsync(string program)
    {
        await using var servers = new RaftServers(program, Path.Combine(folder, "nodes"));
        await servers.StartAsync(stop);
        var server = new JsonServer(await servers.NodeAsync(Load.Via.Leader, stop));
        _ = await server.SendAsync("PUT", "/v1/tables/tasks", Definition, stop);
        await server.ImportAsync(
            "/v1/txn",
            "then",
            rows,
            static key => $$"""{"op":"put","table":"tasks","key":"ada/{{key}}","value":{{_job}}}""",
            stop
        );

        using var device = new TaskApp(Path.Combine(folder, "device.db"), server.Url);
        _ = await device.RunAsync("status", stop);
        var (download, _) = await device.RunAsync("sync", stop);
        Expect(rows, (await device.RunAsync("list", stop)).Lines);
        for (var at = 0; at < writes; at++)
        {
            _ = await device.RunAsync($"add own-{at} {ISitePair.Text}", stop);
        }

        var (upload, _) = await device.RunAsync("sync", stop);
        var counted = await server.SendAsync("GET", "/v1/tables/tasks/rows?count=true", null, stop);
        Expect(rows + writes, counted!.Value.GetProperty("count").GetInt64());
        return Line("raftcluster, 3 nodes", upload, rows, download);
    }

    /// <summary>One pouchdb-server acts as the device, and replicates to and from another one.</summary>
    public async Task<string> MeasurePouchAsync(string program)
    {
        await using var pair = new PouchSites(program, folder);
        await pair.StartAsync(stop);
        var (device, server) = (pair.Sites[0], pair.Sites[1]);
        await pair.ImportAsync(writes, stop);
        var upload = await ReplicateAsync("bench", $"{server.Url}/bench");
        Expect(writes, await pair.CountArrivedAsync(stop));
        _ = await device.SendAsync("PUT", "/fresh", "{}", stop);
        var download = await ReplicateAsync($"{server.Url}/bench", "fresh");
        Expect(
            writes,
            (await device.SendAsync("GET", "/fresh", null, stop))!.Value.GetProperty("doc_count").GetInt64()
        );
        return Line("pouchdb-server, 1 process, no sync to disk", upload, writes, download);

        async Task<TimeSpan> ReplicateAsync(string source, string target)
        {
            var begun = Stopwatch.GetTimestamp();
            _ = await device.SendAsync(
                "POST",
                "/_replicate",
                $$"""{"source":"{{source}}","target":"{{target}}","batch_size":1000}""",
                stop
            );
            return Stopwatch.GetElapsedTime(begun);
        }
    }

    public static void Expect(long expected, long found)
    {
        if (found != expected)
        {
            throw new IOException($"{found} rows arrived, and not {expected}");
        }
    }

    private string Line(string product, TimeSpan upload, int downloaded, TimeSpan download) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"| {product} | {writes:N0} | {upload.TotalSeconds:F2} | {downloaded:N0} | "
                + $"{downloaded / download.TotalSeconds:N0} |"
        );
}
