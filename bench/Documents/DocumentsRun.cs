using System.Diagnostics;
using System.Net;
using System.Text.Json.Nodes;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Documents;

/// <summary>Starts three nodes and then Hocuspocus, and has <c>editors.js</c> type at each.</summary>
/// <param name="program">The node.</param>
/// <param name="folder">Where data and logs go; removed afterwards.</param>
/// <param name="plan">What the editors do.</param>
internal sealed class DocumentsRun(string program, string folder, JsonObject plan)
{
    private static readonly string _scripts = Path.Combine(AppContext.BaseDirectory, "..", "..", "..", "Documents");

    /// <summary>Measures and reports.</summary>
    /// <exception cref="IOException">The editors are not installed, or a server or the editors failed.</exception>
    public async Task<int> MeasureAsync(CancellationToken stop)
    {
        if (!Directory.Exists(Path.Combine(_scripts, "node_modules")))
        {
            throw new IOException("the editors are not installed: run 'npm ci' in bench/Documents");
        }

        Console.WriteLine("| Server | Keystroke, p50 | p99 | Processor time of each, all nodes | Largest process |");
        Console.WriteLine("|---|--:|--:|--:|--:|");
        _ = Directory.CreateDirectory(folder);
        try
        {
            using var http = new HttpClient();
            await MeasureNodesAsync(http, stop);
            await MeasureHocuspocusAsync(http, stop);
            return 0;
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    private async Task MeasureNodesAsync(HttpClient http, CancellationToken stop)
    {
        await using var servers = new RaftServers(program, folder);
        await servers.StartAsync(stop);
        _ = await Until.AnsweredAsync(
            "the table is made",
            [servers.Process(0)],
            async () =>
            {
                using var body = new StringContent("{}", null, "application/json");
                using var answer = await http.PutAsync(
                    new Uri($"http://{servers.Nodes[0]}/v1/tables/notes"),
                    body,
                    stop
                );
                return answer.IsSuccessStatusCode ? "made" : null;
            },
            stop
        );
        await TypeAsync(servers.Name, servers.Nodes, servers.ProcessIds, stop);
    }

    private async Task MeasureHocuspocusAsync(HttpClient http, CancellationToken stop)
    {
        var address = new IPEndPoint(IPAddress.Loopback, FreePorts.Find(1)[0]);
        await using var server = ServerProcess.Start(
            "node",
            [Path.Combine(_scripts, "hocuspocus.js"), $"{address.Port}", folder],
            Path.Combine(folder, "peer.log")
        );
        _ = await Until.AnsweredAsync(
            "Hocuspocus is ready",
            [server],
            async () => await http.GetStringAsync(new Uri($"http://{address}"), stop),
            stop
        );
        await TypeAsync("hocuspocus", [address], [server.Id], stop);
    }

    private async Task TypeAsync(
        string product,
        IEnumerable<IPEndPoint> nodes,
        IEnumerable<int> processes,
        CancellationToken stop
    )
    {
        plan["product"] = product;
        plan["nodes"] = new JsonArray([.. nodes.Select(static node => JsonValue.Create($"{node}"))]);
        plan["processes"] = new JsonArray([.. processes.Select(static id => JsonValue.Create(id))]);
        using var editors = Process.Start("node", [Path.Combine(_scripts, "editors.js"), plan.ToJsonString()]);
        try
        {
            await editors.WaitForExitAsync(stop);
        }
        finally
        {
            editors.Kill();
        }

        if (editors.ExitCode != 0)
        {
            throw new IOException($"the editors of {product} failed");
        }
    }
}
