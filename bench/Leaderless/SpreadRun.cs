using System.Globalization;
using System.Net;
using System.Text.Json;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Leaderless;

/// <summary>
/// Grows a cluster with a placed table from three nodes upwards, and measures the table's balance, each join, and the
/// cost of a put.
/// </summary>
/// <param name="servers">The first three nodes.</param>
/// <param name="keys">How many rows the table has.</param>
/// <param name="clients">How many clients write through each node.</param>
/// <param name="window">How long they write in each round.</param>
internal sealed class SpreadRun(RaftServers servers, int keys, int clients, TimeSpan window) : IAsyncDisposable
{
    private const string Table = "v1/tables/spread";

    /// <summary>The best round counts: in the first ones, new nodes still compile their code.</summary>
    private const int Rounds = 5;

    private static readonly string _row = $"{{\"text\":\"{new string('x', 245)}\"}}";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly List<Newcomer> _joined = [];
    private long _failed;

    private List<IPEndPoint> Nodes => [.. servers.Nodes, .. _joined.Select(node => node.Node)];

    /// <summary>Measures, and prints a line for each number of nodes.</summary>
    /// <returns>The exit code: 1 when a request failed.</returns>
    public async Task<int> MeasureAsync(int most, CancellationToken stop)
    {
        servers.JoinOptions = ["--promote", "never"];
        await servers.StartAsync(stop);
        if (!await PutAsync(Nodes[0], "", """{"leaderless":{"n":3}}""", stop))
        {
            return 1;
        }

        await Parallel.ForAsync(
            0,
            keys,
            new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = stop },
            async (key, token) => await PutAsync(servers.Nodes[key % 3], $"/rows/{key}", _row, token)
        );
        var first = await CostAsync(stop);
        Console.WriteLine("nodes  fullest/fair  moved/fair  failed in join  µs a put  against 3 nodes");
        Print(3, await FullestAsync(stop), double.NaN, 0, first, first);
        for (var count = 4; count <= most; count++)
        {
            var (moved, lost) = await JoinAsync(count, stop);
            var fullest = await FullestAsync(stop);
            Print(count, fullest, moved, lost, count == most ? await CostAsync(stop) : double.NaN, first);
        }

        return _failed > 0 ? 1 : 0;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        foreach (var node in _joined)
        {
            await node.Process.DisposeAsync();
        }
    }

    private static void Print(int nodes, double fullest, double moved, long failed, double cost, double first) =>
        Console.WriteLine(
            string.Create(
                    CultureInfo.InvariantCulture,
                    $"{nodes, 5}{fullest, 14:0.000}{moved, 12:0.000}{failed, 16}{cost, 10:0}{cost / first, 17:0.00}"
                )
                .Replace("NaN", "  -", StringComparison.Ordinal)
        );

    private static HashSet<string> CopiesIn(JsonElement placement) =>
        [
            .. placement
                .GetProperty("layout")
                .EnumerateArray()
                .SelectMany(one =>
                    one.GetProperty("holders")
                        .EnumerateArray()
                        .Select(holder => $"{one.GetProperty("partition")} {holder}")
                ),
        ];

    /// <returns>The replicas that moved, divided by the new node's share, and the puts that failed meanwhile.</returns>
    private async Task<(double Moved, long Failed)> JoinAsync(int count, CancellationToken stop)
    {
        var before = CopiesIn(await GetAsync("/placement?layout=true", stop));
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var writing = WriteAsync(Nodes, 1, end.Token);
        _joined.Add(await servers.JoinAsync($"n{count}", stop));
        await servers.ServesAsync(_joined[^1].Node, "/readyz", stop);
        JsonElement placement;
        do
        {
            await Task.Delay(200, stop);
            placement = await GetAsync("/placement?layout=true", stop);
        } while (
            placement.GetProperty("members").GetArrayLength() < count || !placement.GetProperty("settled").GetBoolean()
        );

        await end.CancelAsync();
        return ((double)CopiesIn(placement).Except(before).Count() * count / before.Count, (await writing).Failed);
    }

    /// <summary>The rows of the fullest node divided by 3/m of the table, once no node has hinted rows.</summary>
    private async Task<double> FullestAsync(CancellationToken stop)
    {
        while (true)
        {
            var copies = (await GetAsync("/copies", stop)).GetProperty("copies").EnumerateArray().ToList();
            if (copies.TrueForAll(copy => copy.TryGetProperty("strays", out var strays) && strays.GetInt64() == 0))
            {
                return copies.Max(copy => copy.GetProperty("rows").GetInt64()) * copies.Count / (3.0 * keys);
            }

            await Task.Delay(200, stop);
        }
    }

    /// <summary>The processor time of all nodes for a put, in microseconds.</summary>
    private async Task<double> CostAsync(CancellationToken stop)
    {
        int[] processes = [.. servers.ProcessIds, .. _joined.Select(node => node.Process.Id)];
        var least = double.MaxValue;
        for (var round = 0; round < Rounds; round++)
        {
            least = Math.Min(least, await RoundAsync());
        }

        return least;

        async Task<double> RoundAsync()
        {
            using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
            end.CancelAfter(window);
            var before = Processor.Read(processes, []);
            var (done, _) = await WriteAsync(Nodes, clients, end.Token);
            return 1e6 * Processor.Read(processes, []).Since(before).Servers / done;
        }
    }

    private async Task<(long Done, long Failed)> WriteAsync(List<IPEndPoint> nodes, int each, CancellationToken end)
    {
        var (done, failed) = (0L, 0L);
        await Task.WhenAll(
            Enumerable
                .Range(0, each * nodes.Count)
                .Select(async client =>
                {
                    for (var random = new Random(client); !end.IsCancellationRequested; )
                    {
                        var node = nodes[client % nodes.Count];
                        var isDone = await PutAsync(node, $"/rows/{random.Next(keys)}", _row, CancellationToken.None);
                        Interlocked.Increment(ref isDone ? ref done : ref failed);
                    }
                })
        );
        return (done, failed);
    }

    private async Task<bool> PutAsync(IPEndPoint node, string path, string json, CancellationToken stop)
    {
        using var body = new StringContent(json, null, "application/json");
        using var answer = await _http.PutAsync(new Uri($"http://{node}/{Table}{path}"), body, stop);
        if (!answer.IsSuccessStatusCode && Interlocked.Increment(ref _failed) == 1)
        {
            await Console.Error.WriteLineAsync(
                $"a request failed: {await answer.Content.ReadAsStringAsync(stop)}",
                CancellationToken.None
            );
        }

        return answer.IsSuccessStatusCode;
    }

    private async Task<JsonElement> GetAsync(string path, CancellationToken stop)
    {
        using var json = JsonDocument.Parse(
            await _http.GetStringAsync(new Uri($"http://{Nodes[0]}/{Table}{path}"), stop)
        );
        return json.RootElement.Clone();
    }
}
