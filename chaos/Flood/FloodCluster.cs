using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Flood;

/// <summary>
/// The cluster of a flood: three nodes that require tokens, each limited to 512 MiB by a control group and to 4,096
/// open files.
/// </summary>
internal sealed class FloodCluster(FloodOptions options, CancellationToken stop) : IAsyncDisposable
{
    /// <summary>The administrator's token, of this throwaway cluster alone.</summary>
    public const string Admin = "flood-flood-flood-flood-flood-flood-flood";

    private const long Memory = 512 << 20;

    /// <summary>
    /// Real clients run on other machines, so the nodes get the processors first. With a larger difference the flood
    /// starves: it connects, and sends its request only after the node has closed the silent connection.
    /// </summary>
    private static readonly string[] _limits = ["/bin/sh", "-c", "ulimit -n 4096 && exec nice -n -2 \"$@\"", "sh"];
    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    private readonly Dictionary<string, MemoryGroup> _groups = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = _bound };

    /// <summary>The kernel completes connections to it, and nobody ever reads them.</summary>
    private readonly TcpListener _silent = new(IPAddress.Loopback, 0);
    private NodeGroup? _nodes;

    /// <summary>The nodes.</summary>
    public IReadOnlyList<NodeProcess> Nodes => _nodes!.Nodes;

    /// <summary>The leader and then a follower, as <see cref="FindLeaderAsync"/> found them last.</summary>
    public Uri[] Targets { get; private set; } = [];

    /// <summary>The address of a server that never responds.</summary>
    public string SilentUrl => $"http://{_silent.LocalEndpoint}";

    /// <summary>Starts the nodes, and waits for a leader.</summary>
    public async Task StartAsync(NodeProgram program)
    {
        Directory.CreateDirectory(options.Folder);
        var tokens = Path.Combine(options.Folder, "tokens");
        await File.WriteAllTextAsync(tokens, Admin, stop);
        _silent.Start();
        var members = MemberAddress.Make(3);
        foreach (var member in members)
        {
            _groups[member.Id] = MemoryGroup.Create($"flood-{member.Id}", Memory);
        }

        _nodes = await NodeGroup.CreateAsync(
            program,
            options.Folder,
            members,
            new NodeSetup
            {
                OwnDisks = false,
                Options = ["--admin-token-file", tokens, "--webhook-allow", "127.0.0.1", .. options.NodeOptions],
                LauncherOf = id => [.. _groups[id].Launcher, .. _limits],
            }
        );
        foreach (var node in Nodes)
        {
            node.Start();
        }

        _ = await FindLeaderAsync();
    }

    /// <summary>Waits until a node leads.</summary>
    /// <returns>Its term.</returns>
    public async Task<long> FindLeaderAsync()
    {
        // A linearizable read succeeds only under a leader.
        _ = await AskAsync("GET", "/v1/tables", null, Nodes[0].Http);
        var leader = await AskAsync("GET", "/v1/cluster", null, Nodes[0].Http);
        if (leader.GetProperty("leader").ValueKind != JsonValueKind.Object)
        {
            return await FindLeaderAsync();
        }

        var leads = Nodes.Single(node => node.Id == leader.GetProperty("leader").GetProperty("id").GetString());
        Targets = [leads.Http, Nodes.First(node => node != leads).Http];
        return leader.GetProperty("term").GetInt64();
    }

    /// <summary>Sends a request as the administrator, and retries until it succeeds.</summary>
    /// <exception cref="HarnessException">It did not.</exception>
    public async Task<JsonElement> AskAsync(string verb, string target, string? body = null, Uri? node = null)
    {
        var last = "";
        var response =
            await Until.HasAsync(_bound, TryAsync, stop)
            ?? throw new HarnessException($"{verb} {target} did not succeed: {last}; {NodeProcess.Ends(Nodes)}");
        return JsonSerializer.Deserialize<JsonElement>(response);

        async Task<string?> TryAsync()
        {
            using var request = new HttpRequestMessage(new HttpMethod(verb), new Uri(node ?? Targets[0], target))
            {
                Headers = { Authorization = new("Bearer", Admin) },
                Content = body is null ? null : new StringContent(body, null, "application/json"),
            };
            try
            {
                using var sent = await _http.SendAsync(request, stop);
                last = await sent.Content.ReadAsStringAsync(stop);
                if (sent.IsSuccessStatusCode || (verb == "DELETE" && sent.StatusCode == HttpStatusCode.NotFound))
                {
                    return last;
                }

                return (int)sent.StatusCode >= 500 ? null : throw new HarnessException($"{verb} {target}: {last}");
            }
            catch (Exception failed) when (failed is HttpRequestException or TaskCanceledException)
            {
                last = failed.Message;
                return null;
            }
        }
    }

    /// <summary>Makes a token that may write.</summary>
    public async Task<string> NewTokenAsync(string name) =>
        (await AskAsync("PUT", $"/v1/tokens/{name}", """{"role":"write"}""")).GetProperty("token").GetString()!;

    /// <summary>What a node's pools use.</summary>
    public async Task<Dictionary<string, long>> ReadBudgetsAsync(NodeProcess node) =>
        (await AskAsync("GET", "/v1/node", null, node.Http))
            .GetProperty("budgets")
            .EnumerateArray()
            .ToDictionary(
                static pool => pool.GetProperty("name").GetString()!,
                static pool => pool.GetProperty("used").GetInt64()
            );

    /// <summary>Whether a node has logged that an allocation failed, or that it had no file left.</summary>
    public bool RanOut(NodeProcess node) =>
        File.ReadLines(Path.Combine(options.Folder, $"{node.Id}.out"))
            .Any(static line =>
                line.Contains("OutOfMemory", StringComparison.Ordinal)
                || line.Contains("Too many open files", StringComparison.Ordinal)
            );

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        _silent.Dispose();
        if (_nodes is not null)
        {
            await _nodes.DisposeAsync();
        }

        foreach (var group in _groups.Values)
        {
            group.Dispose();
        }
    }
}
