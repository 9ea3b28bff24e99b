using System.Globalization;
using System.Net;
using System.Text.Json;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Servers;

/// <summary>A cluster of this product with its default settings.</summary>
/// <param name="program">The node: its assembly, which the runtime runs, or a program of its own.</param>
/// <param name="folder">Where data and logs go.</param>
/// <param name="options">Further options of every node.</param>
internal sealed class RaftServers(string program, string folder, params string[] options) : IFailoverServers
{
    private readonly List<ServerProcess> _processes = [];
    private readonly List<IPEndPoint> _nodes = [];
    private readonly List<string[]> _arguments = [];
    private readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(5) };

    /// <inheritdoc/>
    public string Name { get; init; } = "raftcluster";

    /// <inheritdoc/>
    public IDialect Dialect { get; init; } = Dialects.Raft;

    /// <inheritdoc/>
    public IReadOnlyList<int> ProcessIds => [.. _processes.Select(process => process.Id)];

    /// <summary>Where each node serves.</summary>
    public IReadOnlyList<IPEndPoint> Nodes => _nodes;

    /// <summary>How many nodes there are: odd.</summary>
    public int Count { get; init; } = 3;

    /// <summary>Further options of a first member, by its number from 0.</summary>
    public Func<int, string[]> OptionsOf { get; init; } = _ => [];

    /// <summary>Where a first member runs, by its number from 0.</summary>
    public Func<int, ServerHost> HostOf { get; init; } = _ => ServerHost.Loopback;

    /// <summary>Where the nodes that join run.</summary>
    public ServerHost JoinHost { get; init; } = ServerHost.Loopback;

    /// <summary>Further options of the nodes that join.</summary>
    public string[] JoinOptions { get; set; } = [];

    /// <summary>Whether the nodes require tokens.</summary>
    public bool RequiresTokens { get; init; }

    /// <summary>Whether the runtime runs a node.</summary>
    public static bool IsAssembly(string program) => program.EndsWith(".dll", StringComparison.Ordinal);

    /// <inheritdoc/>
    public async Task StartAsync(CancellationToken stop)
    {
        Launch();
        await ReadyAsync(stop);
    }

    /// <inheritdoc/>
    public string DataFolder(int number) => Path.Combine(folder, $"n{number + 1}");

    /// <inheritdoc/>
    public void Launch()
    {
        var ports = FreePorts.Find(2 * Count);
        var members = string.Join(
            ',',
            Enumerable
                .Range(0, Count)
                .Select(i => $"n{i + 1}=http://{HostOf(i).Address}:{ports[i]}/{HostOf(i).Address}:{ports[Count + i]}")
        );
        Directory.CreateDirectory(folder);
        if (RequiresTokens)
        {
            var secret = Guid.NewGuid().ToString("N");
            File.WriteAllText(TokenFile, secret);
            _http.DefaultRequestHeaders.Authorization = new("Bearer", secret);
        }

        for (var i = 0; i < Count; i++)
        {
            _nodes.Add(new IPEndPoint(HostOf(i).Address, ports[i]));
            _arguments.Add([
                .. Arguments($"n{i + 1}", HostOf(i).Address, ports[i], ports[Count + i]),
                "--members",
                members,
                .. OptionsOf(i),
            ]);
        }

        for (var i = 0; i < Count; i++)
        {
            _processes.Add(Launch(i));
        }
    }

    /// <inheritdoc/>
    public async Task<Newcomer> JoinAsync(string name, CancellationToken stop)
    {
        var ports = FreePorts.Find(2);
        var leader = await NodeAsync(Via.Leader, stop);
        var process = Start(
            [.. Arguments(name, JoinHost.Address, ports[0], ports[1]), "--join", $"http://{leader}", .. JoinOptions],
            name,
            JoinHost
        );
        return new Newcomer(new IPEndPoint(JoinHost.Address, ports[0]), process, name);
    }

    /// <inheritdoc/>
    public async Task LeaveAsync(Newcomer newcomer, CancellationToken stop)
    {
        // This is rejected while the new node's automatic promotion is in progress.
        await Until.AnsweredAsync(
            $"{newcomer.Member} is removed",
            _processes,
            async () =>
            {
                using var answer = await _http.DeleteAsync(
                    new Uri($"http://{_nodes[0]}/v1/members/{newcomer.Member}"),
                    stop
                );
                return answer.IsSuccessStatusCode ? "removed" : null;
            },
            stop
        );
        await newcomer.Process.DisposeAsync();
    }

    /// <inheritdoc/>
    public async Task<bool> HasAsync(IPEndPoint node, byte[] key, bool isLocal, CancellationToken stop)
    {
        using var asked = new HttpRequestMessage(
            HttpMethod.Get,
            new Uri($"http://{node}/v1/kv/{System.Text.Encoding.ASCII.GetString(key)}")
        );
        asked.Headers.Add("Raft-Consistency", isLocal ? "local" : "linearizable");
        using var answer = await _http.SendAsync(asked, stop);
        return answer.IsSuccessStatusCode;
    }

    /// <summary>Makes a token that may write all rows, and has no limits.</summary>
    public async Task<string> MakeTokenAsync(CancellationToken stop) =>
        (await PutAsync("/v1/tokens/bench", """{"role":"write"}""", stop)).GetProperty("token").GetString()!;

    /// <summary>Sends JSON as an administrator, until the cluster accepts it.</summary>
    /// <returns>The response.</returns>
    public async Task<JsonElement> PutAsync(string path, string json, CancellationToken stop) =>
        JsonElement.Parse(
            await Until.AnsweredAsync(
                $"{path} is written",
                _processes,
                async () =>
                {
                    using var body = new StringContent(json, null, "application/json");
                    using var response = await _http.PutAsync(new Uri($"http://{_nodes[0]}{path}"), body, stop);
                    return response.IsSuccessStatusCode ? await response.Content.ReadAsStringAsync(stop) : null;
                },
                stop
            )
        );

    /// <summary>Waits until a node responds to a path with success.</summary>
    public Task ServesAsync(IPEndPoint node, string path, CancellationToken stop) =>
        Until.AnsweredAsync(
            $"raftcluster's {node} is ready",
            _processes,
            async () =>
            {
                using var answer = await _http.GetAsync(new Uri($"http://{node}{path}"), stop);
                return answer.IsSuccessStatusCode ? "ready" : null;
            },
            stop
        );

    /// <summary>The number of a node, from 0.</summary>
    public int NumberOf(IPEndPoint node) => _nodes.IndexOf(node);

    /// <inheritdoc/>
    public ServerProcess Process(int number) => _processes[number];

    /// <inheritdoc/>
    public async Task ReadyAsync(CancellationToken stop)
    {
        foreach (var node in _nodes)
        {
            await ServesAsync(node, "/readyz", stop);
        }
    }

    /// <inheritdoc/>
    public async Task<int> LeaderAsync(CancellationToken stop) => NumberOf(await NodeAsync(Via.Leader, stop));

    /// <inheritdoc/>
    public async Task TransferAsync(int to, CancellationToken stop)
    {
        using var body = new StringContent($"{{\"to\":\"n{to + 1}\"}}");
        using var answer = await _http.PostAsync(new Uri($"http://{_nodes[to]}/v1/cluster/leader"), body, stop);
        if (!answer.IsSuccessStatusCode)
        {
            throw new IOException($"n{to + 1} was not made the leader: {await answer.Content.ReadAsStringAsync(stop)}");
        }
    }

    /// <inheritdoc/>
    public HttpRequestMessage Write(int asked, int key) =>
        new(HttpMethod.Put, new Uri($"http://{_nodes[asked]}/v1/kv/probe/{key}"))
        {
            Content = new StringContent("probe"),
        };

    /// <inheritdoc/>
    public async Task<long> TermAsync(CancellationToken stop)
    {
        using var view = JsonDocument.Parse(
            await _http.GetStringAsync(new Uri($"http://{_nodes[0]}/v1/cluster"), stop)
        );
        return view.RootElement.GetProperty("term").GetInt64();
    }

    /// <summary>The bytes that all nodes have allocated on their managed heaps.</summary>
    public async Task<double> AllocatedAsync(CancellationToken stop)
    {
        var lines = await Task.WhenAll(
            _nodes.Select(node =>
                Until.AnsweredAsync(
                    $"{node} reports its allocations",
                    _processes,
                    async () =>
                        (await _http.GetStringAsync(new Uri($"http://{node}/metrics"), stop))
                            .Split('\n')
                            .FirstOrDefault(line =>
                                line.StartsWith("raftcluster_runtime_allocated_bytes_total", StringComparison.Ordinal)
                            ),
                    stop
                )
            )
        );
        return lines.Sum(line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture));
    }

    /// <summary>Kills a node.</summary>
    public ValueTask KillAsync(int number) => _processes[number].DisposeAsync();

    /// <summary>Starts a killed node again; it need not serve yet.</summary>
    public void Start(int number) => _processes[number] = Launch(number);

    /// <inheritdoc/>
    public Task<IPEndPoint> NodeAsync(Via via, CancellationToken stop) =>
        Until.AnsweredAsync(
            "raftcluster has a leader",
            _processes,
            async () =>
            {
                foreach (var node in _nodes)
                {
                    using var view = JsonDocument.Parse(
                        await _http.GetStringAsync(new Uri($"http://{node}/v1/cluster"), stop)
                    );
                    if (view.RootElement.GetProperty("role").GetString() == "leader")
                    {
                        return via == Via.Leader ? node : _nodes.First(other => other != node);
                    }
                }

                return null;
            },
            stop
        );

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        foreach (var process in _processes)
        {
            await process.DisposeAsync();
        }
    }

    private string TokenFile => Path.Combine(folder, "admin-token");

    private string[] Arguments(string name, IPAddress address, int clients, int peers) =>
        [
            "--node",
            name,
            "--data",
            Path.Combine(folder, name),
            "--http",
            $"http://{address}:{clients}",
            "--peer",
            $"{address}:{peers}",
            "--cluster",
            "bench",
            .. RequiresTokens ? (string[])["--admin-token-file", TokenFile] : [],
            .. options,
        ];

    private ServerProcess Launch(int number) => Start(_arguments[number], $"n{number + 1}", HostOf(number));

    private ServerProcess Start(string[] arguments, string name, ServerHost host) =>
        host.Start(
            IsAssembly(program) ? ["dotnet", program, .. arguments] : [program, .. arguments],
            Path.Combine(folder, $"{name}.log")
        );
}
