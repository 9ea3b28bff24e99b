using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Leaderless;

/// <summary>Measures three idle nodes with placed tables, and a fourth one's join and removal.</summary>
/// <param name="servers">The three nodes.</param>
/// <param name="tables">How many tables they get.</param>
/// <param name="rows">How many rows each table has.</param>
internal sealed class ManyTablesRun(RaftServers servers, int tables, int rows) : IDisposable
{
    /// <summary>The heading of the lines that <see cref="MeasureAsync"/> returns.</summary>
    public const string Heading = "tables  idle % of a core  join s  join processor s  removal s";

    /// <summary>The time for the first comparisons of the new tables, which are no idle cost.</summary>
    private static readonly TimeSpan _settling = TimeSpan.FromSeconds(5);

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    /// <summary>Measures, and returns the line to print.</summary>
    /// <param name="window">How long the idle nodes are measured.</param>
    /// <param name="stop">Cancels the run.</param>
    public async Task<string> MeasureAsync(TimeSpan window, CancellationToken stop)
    {
        servers.JoinOptions = ["--promote", "never"];
        await servers.StartAsync(stop);
        await CreateTablesAsync(stop);
        await Task.Delay(_settling, stop);
        var idle = await BusiestShareAsync(window, stop);

        var before = Processor.Read(servers.ProcessIds, []);
        var clock = Stopwatch.StartNew();
        var newcomer = await servers.JoinAsync("n4", stop);
        await using var process = newcomer.Process;
        await servers.ServesAsync(newcomer.Node, "/readyz", stop);
        await WaitUntilSpreadAsync(stop);
        var join = clock.Elapsed.TotalSeconds;
        var joinProcessor = Processor.Read([.. servers.ProcessIds, process.Id], []).Since(before).Servers;

        clock.Restart();
        await servers.LeaveAsync(newcomer, stop);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{tables, 6}{100 * idle, 18:0.0}{join, 8:0.0}{joinProcessor, 18:0.0}{clock.Elapsed.TotalSeconds, 11:0.0}"
        );
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private async Task CreateTablesAsync(CancellationToken stop)
    {
        for (var table = 0; table < tables; table++)
        {
            var path = $"/v1/tables/t{table}";
            await servers.PutAsync(path, """{"leaderless":{"n":3}}""", stop);
            await Parallel.ForAsync(
                0,
                rows,
                stop,
                async (row, token) => await servers.PutAsync($"{path}/rows/{row}", "{}", token)
            );
        }
    }

    /// <summary>The share of a core that the busiest node takes.</summary>
    private async Task<double> BusiestShareAsync(TimeSpan window, CancellationToken stop)
    {
        var before = SecondsUsed();
        var clock = Stopwatch.StartNew();
        await Task.Delay(window, stop);
        return SecondsUsed().Zip(before, (now, then) => now - then).Max() / clock.Elapsed.TotalSeconds;

        double[] SecondsUsed() => [.. servers.ProcessIds.Select(id => Processor.Read([id], []).Servers)];
    }

    /// <summary>Waits until every table is settled on four members.</summary>
    private async Task WaitUntilSpreadAsync(CancellationToken stop)
    {
        for (var table = 0; table < tables; table++)
        {
            var url = new Uri($"http://{servers.Nodes[0]}/v1/tables/t{table}/placement");
            while (!IsSpread(JsonElement.Parse(await _http.GetStringAsync(url, stop))))
            {
                await Task.Delay(200, stop);
            }
        }

        static bool IsSpread(JsonElement placement) =>
            placement.GetProperty("members").GetArrayLength() == 4 && placement.GetProperty("settled").GetBoolean();
    }
}
