using System.Diagnostics;
using System.Net;
using System.Text.Json;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Replicas;

/// <summary>Three voters, of which the first leads, and read replicas in another zone.</summary>
internal sealed class ReplicaCluster(string program, string folder, CancellationToken stop) : IAsyncDisposable
{
    public const int Clients = 64;

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private RaftServers? _voters;
    private int _started;

    public RaftServers Voters => _voters ?? throw new InvalidOperationException("the cluster has not started");

    public IPEndPoint Leader => Voters.Nodes[0];

    /// <summary>The running replicas, the oldest first.</summary>
    public Queue<Newcomer> Replicas { get; } = new();

    public ClientLoad Load { get; } = new(new RaftHttp(), new Rows(10_000, keySize: 12, valueSize: 256));

    public static void Print(params FormattableString[] parts) =>
        Console.WriteLine(string.Join(' ', parts.Select(FormattableString.Invariant)));

    /// <param name="hostOf">Where each voter runs, by its number from 0. Number 3 stands for all replicas.</param>
    /// <param name="options">Further options of every node.</param>
    public async Task StartAsync(Func<int, ServerHost> hostOf, params string[] options)
    {
        // All nodes share this machine's processors, and an election would spoil the figures.
        _voters = new RaftServers(program, folder, ["--insecure", "--election-timeout", "5s", .. options])
        {
            HostOf = hostOf,
            OptionsOf = _ => ["--zone", "home"],
            JoinHost = hostOf(3),
            JoinOptions = ["--replica", "--zone", "far"],
        };
        await Voters.StartAsync(stop);
        Load.Write(
            await Voters.NodeAsync(Via.Leader, stop),
            Work.Transaction,
            1,
            0,
            Load.Rows.Count,
            WorkNames.TransactionKeys
        );
        await Until.AnsweredAsync(
            "the first voter leads",
            [],
            async () =>
            {
                using var body = new StringContent("""{"to":"n1"}""");
                using var response = await _http.PostAsync(new Uri($"http://{Leader}/v1/cluster/leader"), body, stop);
                return await Voters.LeaderAsync(stop) == 0 ? Leader : null;
            },
            stop
        );
    }

    /// <summary>Starts a replica, and waits until it is ready.</summary>
    public async Task AddAsync()
    {
        var replica = await Voters.JoinAsync($"r{++_started}", stop);
        Replicas.Enqueue(replica);
        await Until.SoonAsync(
            $"{replica.Member} is ready",
            [replica.Process],
            async () =>
            {
                await Task.Delay(100, stop);
                return await GetAsync(replica.Node, "/readyz") is "ok\n";
            },
            TimeSpan.FromMinutes(10),
            stop
        );
    }

    public async Task GrowAsync(int replicas)
    {
        while (Replicas.Count < replicas)
        {
            await AddAsync();
        }
    }

    public async Task EndOldestAsync(int signal)
    {
        var replica = Replicas.Dequeue();
        await using var process = replica.Process;
        process.Send(signal);
        await process.WaitForExitAsync(stop);
        Directory.Delete(Path.Combine(folder, replica.Member), recursive: true);
    }

    public Task<string> GetAsync(IPEndPoint node, string path) =>
        _http.GetStringAsync(new Uri($"http://{node}{path}"), stop);

    /// <exception cref="IOException">The figures are not those of a leader.</exception>
    public async Task CheckLeaderAsync()
    {
        if (await Voters.LeaderAsync(stop) != 0)
        {
            throw new IOException("the leader has moved: the machine is too busy");
        }
    }

    /// <summary>Writes a row at a steady rate until some work ends. A failed write throws.</summary>
    /// <returns>The number of writes.</returns>
    public async Task<int> WriteDuringAsync(Task work, int bytes, TimeSpan interval)
    {
        var (started, value, count) = (Stopwatch.GetTimestamp(), new byte[bytes], 0);
        try
        {
            while (!work.IsCompleted)
            {
                Random.Shared.NextBytes(value);
                using var body = new ByteArrayContent(value);
                using var response = await _http.PutAsync(new Uri($"http://{Leader}/v1/kv/steady"), body, stop);
                if (!response.IsSuccessStatusCode)
                {
                    throw new IOException($"a write failed: {await response.Content.ReadAsStringAsync(stop)}");
                }

                var early = (interval * ++count) - Stopwatch.GetElapsedTime(started);
                await Task.Delay(early > TimeSpan.Zero ? early : TimeSpan.Zero, stop);
            }

            return count;
        }
        finally
        {
            // The work starts processes, so it must not outlive the cluster.
            await work;
        }
    }

    /// <summary>Runs .NET clients that know one voter and read at the nearest nodes, during some work.</summary>
    /// <returns>How many reads each node has served.</returns>
    public async Task<Dictionary<string, int>> ReadNearestDuringAsync(Func<Task> work)
    {
        var calls =
            Repository.FindBuilt("bench/Calls", "RaftCluster.Bench.Calls.dll")
            ?? throw new FileNotFoundException("replicas needs the .NET client: build bench/Calls");
        using var clients = Process.Start(
            new ProcessStartInfo("dotnet", [calls, "--nearest", $"http://{Leader}"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        await using (clients.StandardInput)
        {
            await work();
        }

        var output = await clients.StandardOutput.ReadToEndAsync(stop);
        await clients.WaitForExitAsync(stop);
        return clients.ExitCode == 0
            ? JsonSerializer.Deserialize<Dictionary<string, int>>(output)!
            : throw new IOException("a call of the .NET client failed");
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        foreach (var replica in Replicas)
        {
            await replica.Process.DisposeAsync();
        }

        if (_voters is not null)
        {
            await _voters.DisposeAsync();
        }
    }
}
