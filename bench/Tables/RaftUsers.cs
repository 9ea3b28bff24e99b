using System.Diagnostics;
using System.Text.Json;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Sites;

namespace RaftCluster.Bench.Tables;

/// <summary>One node with its default options. Processor times are for one request or row, in seconds.</summary>
internal sealed class RaftUsers(string program, string raftctl, string folder, CancellationToken stop)
    : IAsyncDisposable
{
    public const string Table = "/v1/tables/users";
    private const string Others = "/v1/tables/others";
    public const string Columns = """
        {"columns":[{"name":"email","type":"string"},{"name":"name","type":"string"},{"name":"city","type":"number"},
        {"name":"age","type":"number"},{"name":"note","type":"string"}]}
        """;

    private readonly RaftServers _servers = new(program, folder) { Count = 1 };

    public long PeakMemory => Memory.Peak(_servers.ProcessIds[0]) ?? 0;

    private JsonServer Server => new(_servers.Nodes[0]);

    public async Task StartAsync()
    {
        await _servers.StartAsync(stop);
        await _servers.PutAsync(Table, Columns, stop);
    }

    /// <summary>Imports a CSV file with <c>raftctl</c>.</summary>
    public Task<double> ImportAsync(string file, int rows) =>
        MeasureAsync(
            rows,
            async () =>
            {
                var log = Path.Combine(folder, "import.log");
                string[] arguments = ["import", file, "--table", "users", "--endpoints", Server.Url];
                await using var import = ServerProcess.Start(raftctl, arguments, log);
                await import.WaitForExitAsync(stop);
                if (import.ExitCode != 0)
                {
                    throw new IOException($"the import has failed: {await File.ReadAllTextAsync(log, stop)}");
                }
            }
        );

    /// <summary>Puts new rows into another table, in transactions of 1,000.</summary>
    public async Task<double> TransactAsync(int rows)
    {
        await _servers.PutAsync(Others, Columns, stop);
        var cities = rows / User.InCity;
        return await MeasureAsync(
            rows,
            async () =>
            {
                foreach (var users in Enumerable.Range(0, rows).Select(static number => new User(number)).Chunk(1000))
                {
                    var puts = users.Select(user =>
                        $$"""{"op":"put","table":"others","key":"{{user.Key}}","value":{{user.Json(cities)}}}"""
                    );
                    await Server.SendAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""", stop);
                }
            }
        );
    }

    /// <summary>Lists rows, and checks how many each response has.</summary>
    public Task<double> ListAsync(Func<string> query, int expected, int clients, int requests) =>
        RepeatAsync(
            clients,
            requests,
            async () =>
            {
                var list = await Server.SendAsync("GET", $"{Table}/rows?{query()}", body: null, stop);
                if (list?.GetProperty("items").GetArrayLength() != expected)
                {
                    throw new IOException($"a list has not {expected} rows: {list}");
                }
            }
        );

    /// <summary>Puts the rows that a function returns.</summary>
    public Task<double> PutAsync(Func<(string Key, string Json)> next, int clients, int requests) =>
        RepeatAsync(clients, requests, () => PutAsync(Table, next()));

    /// <summary>Builds an index while one client puts a row into another table every 5 ms.</summary>
    /// <returns>The build's time and processor time, and the slowest put.</returns>
    public async Task<(TimeSpan Time, double Used, TimeSpan Slowest)> BuildAsync(string name, string definition)
    {
        var (path, time) = ($"{Table}/indexes/{name}", TimeSpan.Zero);
        using var built = new CancellationTokenSource();
        var slowest = ProbeAsync(built.Token);
        var used = await MeasureAsync(
            1,
            async () =>
            {
                var begun = Stopwatch.GetTimestamp();
                try
                {
                    var index = await Server.SendAsync("PUT", path, definition, stop);
                    while (index?.GetProperty("state").GetString() == "building")
                    {
                        await Task.Delay(100, stop);
                        index = await Server.SendAsync("GET", path, body: null, stop);
                    }
                }
                finally
                {
                    time = Stopwatch.GetElapsedTime(begun);
                    await built.CancelAsync();
                }
            }
        );
        return (time, used, await slowest);
    }

    /// <summary>The slowest of such puts while no index is built.</summary>
    public async Task<TimeSpan> SlowestPutAsync(TimeSpan time)
    {
        using var over = new CancellationTokenSource(time);
        return await ProbeAsync(over.Token);
    }

    public ValueTask DisposeAsync() => _servers.DisposeAsync();

    private async Task<TimeSpan> ProbeAsync(CancellationToken end)
    {
        var (slowest, row) = (TimeSpan.Zero, ("probe", new User(0).Json(1)));
        while (!end.IsCancellationRequested)
        {
            var begun = Stopwatch.GetTimestamp();
            await PutAsync(Others, row);
            slowest = Stopwatch.GetElapsedTime(begun) is var time && time > slowest ? time : slowest;
            await Task.Delay(5, stop);
        }

        return slowest;
    }

    private Task<JsonElement?> PutAsync(string table, (string Key, string Json) row) =>
        Server.SendAsync("PUT", $"{table}/rows/{row.Key}", row.Json, stop);

    private Task<double> RepeatAsync(int clients, int requests, Func<Task> request) =>
        MeasureAsync(
            requests,
            () =>
                Parallel.ForAsync(
                    0,
                    requests,
                    new ParallelOptions { MaxDegreeOfParallelism = clients, CancellationToken = stop },
                    async (_, _) => await request()
                )
        );

    private async Task<double> MeasureAsync(int count, Func<Task> work)
    {
        var before = Processor.Read(_servers.ProcessIds, []);
        await work();
        await _servers.SettleAsync(stop);
        return Processor.Read(_servers.ProcessIds, []).Since(before).Servers / count;
    }
}
