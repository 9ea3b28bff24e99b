using System.Collections.Concurrent;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Sites;

/// <summary>One of the clusters that share tables, with the methods by which clients reach it.</summary>
internal sealed class Site(string name, ChaosRun run, RunOptions options) : IAsyncDisposable
{
    /// <summary>How long a client waits for a response.</summary>
    public static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(4);

    /// <summary>Whether it is a cluster without other sites, whose name is only for messages.</summary>
    public bool IsAlone { get; init; }

    private static readonly TimeSpan _bound = TimeSpan.FromSeconds(90);

    private readonly ConcurrentDictionary<Uri, ConcurrentBag<HttpConnection>> _idle = new();
    private NodeProcess? _restored;
    private string _restoredData = "";
    private bool _isDestroyed;

    public string Name => name;

    /// <summary>Its first cluster, with the faults inside it.</summary>
    public ChaosRun Run => run;

    /// <summary>Its nodes now; none while it is lost.</summary>
    public IReadOnlyList<NodeProcess> Nodes =>
        _restored is not null ? [_restored]
        : _isDestroyed ? []
        : run.Group.Nodes;

    /// <summary>Incremented whenever the site is rolled back.</summary>
    public int Life { get; private set; }

    private string Backup => Path.Combine(options.Folder, "site.raftbackup");

    private string Increment => Path.Combine(options.Folder, "increment.raftbackup");

    /// <summary>Sends a request once, to any node.</summary>
    public async Task<SiteAnswer> SendAsync(
        string method,
        string target,
        string? body = null,
        params (string, string)[] headers
    )
    {
        if (Nodes is not { Count: > 0 } nodes)
        {
            return new SiteAnswer(Fate.Refused, null);
        }

        var url = nodes[Random.Shared.Next(nodes.Count)].Http;
        var idle = _idle.GetOrAdd(url, static _ => []);
        var connection = idle.TryTake(out var open) ? open : new HttpConnection(url, TimeLimit);
        try
        {
            var answer = await connection.SendAsync(
                method,
                target,
                body,
                [("Raft-Wait", "2s"), ("Content-Type", "application/json"), .. headers]
            );
            return new SiteAnswer(
                answer.Status < 300 ? Fate.Done
                    : answer.Status < 500 || answer.Outcome == "not-applied" ? Fate.Refused
                    : Fate.Unknown,
                answer
            );
        }
        catch (Exception failed) when (failed is IOException or TimeoutException or NotSentException)
        {
            return new SiteAnswer(failed is NotSentException ? Fate.Refused : Fate.Unknown, null);
        }
        finally
        {
            idle.Add(connection);
        }
    }

    /// <summary>Sends a request, and retries until it succeeds.</summary>
    /// <exception cref="HarnessException">It never succeeded.</exception>
    public async Task<JsonElement> InsistAsync(string method, string target, string? body = null)
    {
        SiteAnswer last = null!;
        return await Until.IsAsync(_bound, async () => (last = await SendAsync(method, target, body)).Fate == Fate.Done)
            ? last.Json
            : throw new HarnessException(
                $"{name} does not do {method} {target}: {last.Http?.Text ?? NodeProcess.Ends(Nodes)}"
            );
    }

    /// <summary>Its newest revision.</summary>
    public async Task<long> RevisionAsync() =>
        (await InsistAsync("GET", "/v1/kv?prefix=none")).GetProperty("revision").GetInt64();

    /// <summary>
    /// Its revisions, excluding the two that each comparison of a link creates. Comparisons continue when the site is
    /// idle, and on a slow machine they leave no pause.
    /// </summary>
    public async Task<long> RevisionsBesideComparisonsAsync()
    {
        while (true)
        {
            var (before, revision, after) = (await NotesAsync(), await RevisionAsync(), await NotesAsync());
            if (before == after)
            {
                return revision - after;
            }
        }

        async Task<long> NotesAsync() =>
            (await InsistAsync("GET", "/v1/sites"))
                .GetProperty("items")
                .EnumerateArray()
                .Select(static link => link.GetProperty("comparison"))
                .Sum(static comparison => RoundOf(comparison) + RoundOf(comparison.GetProperty("here")));

        static long RoundOf(JsonElement json) =>
            json.ValueKind == JsonValueKind.Null ? 0 : json.GetProperty("round").GetInt64();
    }

    /// <summary>Takes a backup, as soon as a node gives one.</summary>
    public Task SaveAsync() => SaveAsync(Backup, "/v1/snapshot");

    /// <summary>Takes an increment, which a restore replays on top of the backup.</summary>
    /// <param name="since">A revision that the backup has.</param>
    public Task SaveIncrementAsync(long since) => SaveAsync(Increment, $"/v1/snapshot?since={since}");

    /// <summary>Kills all its nodes for good.</summary>
    public async Task DestroyAsync()
    {
        await (_restored?.DisposeAsync() ?? default);
        _restored = null;
        if (!_isDestroyed)
        {
            _isDestroyed = true;
            await run.DisposeAsync();
        }
    }

    /// <summary>Kills the nodes of its first cluster, copies their folders, and starts them again.</summary>
    public Task CopyFoldersAsync() => RestartAsync(static (data, copy) => Tool.RunAsync("cp", "-a", data, copy));

    /// <summary>Kills those nodes, and starts them again.</summary>
    public Task RestartAsync() => RestartAsync(static (_, _) => Task.CompletedTask);

    /// <summary>Kills those nodes, and starts them on the copies of their folders.</summary>
    /// <param name="killed">Called when no node runs.</param>
    public Task SetBackAsync(Action killed) =>
        RestartAsync(
            static (data, copy) =>
            {
                Directory.Delete(data, recursive: true);
                return Tool.RunAsync("cp", "-a", copy, data);
            },
            () =>
            {
                Life++;
                killed();
            }
        );

    /// <summary>Starts one node from the backup, at the address of the first one that it had.</summary>
    /// <param name="revision">The revision of the increment to stop at; null to take the backup alone.</param>
    public Task RestoreAsync(long? revision = null) =>
        RestoreFromAsync(revision is null ? [Backup] : [Backup, Increment, "--to-revision", $"{revision}"]);

    /// <summary>The same from any source, given as arguments of <c>backup restore</c>.</summary>
    public async Task RestoreFromAsync(string[] source)
    {
        _restoredData = Path.Combine(options.Folder, $"restored-{Life}");
        await RunToolAsync(["backup", "restore", .. source, .. Place()]);
        await StartRestoredAsync();
    }

    /// <summary>Recovers the folder of the restored node, once that is destroyed.</summary>
    public async Task RecoverAsync()
    {
        await RunToolAsync(["recover", "--data", _restoredData, "--i-accept-data-loss"]);
        await StartRestoredAsync();
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        foreach (var connection in _idle.Values.SelectMany(static idle => idle))
        {
            connection.Dispose();
        }

        await DestroyAsync();
    }

    private async Task SaveAsync(string file, string target)
    {
        // A backup of a busy node takes longer than the clients wait.
        using var http = new HttpClient { Timeout = _bound };
        var backup = await Until.HasAsync(_bound, AskAsync, CancellationToken.None);
        await File.WriteAllBytesAsync(file, backup ?? throw new HarnessException($"{name} gives no backup"));

        async Task<byte[]?> AskAsync()
        {
            try
            {
                return await http.GetByteArrayAsync(new Uri(Nodes[Random.Shared.Next(Nodes.Count)].Http, target));
            }
            catch (Exception broken) when (broken is HttpRequestException or IOException or OperationCanceledException)
            {
                return null;
            }
        }
    }

    private async Task RestartAsync(Func<string, string, Task> changeFolder, Action? killed = null)
    {
        using var claim = run.Context.Claim(Nodes);
        foreach (var node in Nodes)
        {
            node.Kill();
        }

        await Task.WhenAll(Nodes.Select(static node => node.GoneAsync()));
        killed?.Invoke();
        foreach (var node in Nodes)
        {
            await changeFolder(run.Group.DataOf(node), Path.Combine(options.Folder, $"{node.Id}-copy"));
        }

        foreach (var node in Nodes)
        {
            node.Start();
        }

        _ = await RevisionAsync();
    }

    private string[] Place()
    {
        var member = run.Network.Members[0];
        var http = member.Url.GetLeftPart(UriPartial.Authority);
        return ["--data", _restoredData, "--node", "r1", "--http", http, "--peer", member.Peer];
    }

    private Task RunToolAsync(string[] arguments) =>
        Tool.RunAsync(run.Context.Program.Command[0], [.. run.Context.Program.Command.Skip(1), .. arguments]);

    private async Task StartRestoredAsync()
    {
        Dictionary<string, string> environment = options.Mutant is null
            ? []
            : new() { ["RAFTCLUSTER_MUTANT"] = options.Mutant };
        string[] arguments = [.. Place(), .. options.NodeOptions, "--exit-with-parent"];
        Life++;
        _restored = new NodeProcess(
            run.Context.Program,
            "r1",
            run.Network.Members[0].Url,
            arguments,
            environment,
            Path.Combine(options.Folder, $"r1-{Life}.out")
        );
        _restored.Start();
        if (!IsAlone)
        {
            // A restored site talks to the others only after an operator confirms its identity.
            _ = await InsistAsync("PUT", $"/v1/sites/{name}", """{"own":true}""");
        }
    }
}

/// <summary>The result of a request to a site.</summary>
/// <param name="Fate">Whether it was done.</param>
/// <param name="Http">The response; null when none came.</param>
internal sealed record SiteAnswer(Fate Fate, HttpAnswer? Http)
{
    public JsonElement Json => JsonElement.Parse(Http!.Body);

    /// <summary>Whether it says what a row is, or that there is none.</summary>
    public bool IsRead => Http?.Status is 200 or 404;

    /// <summary>The condition that the row is still as it was read.</summary>
    public (string, string) Unchanged =>
        Http!.Headers.TryGetValue("ETag", out var tag) ? ("If-Match", tag) : ("If-None-Match", "*");
}
