using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>What a client got.</summary>
/// <param name="Status">The HTTP status; 0 when no response came.</param>
/// <param name="Text">The body.</param>
internal sealed record Reply(int Status, string Text)
{
    /// <summary>Its session token.</summary>
    public string? Session { get; init; }

    public bool IsDone => Status is 200 or 201;

    public bool IsRejected => Status >= 400 && (string?)Json["outcome"] == "not-applied";

    public JsonNode Json => JsonNode.Parse(Text)!;

    public override string ToString() => $"{Status} {Text}";
}

/// <summary>The sites of one run. It restarts nodes that have ended, as a supervisor does.</summary>
internal sealed class LinkedSites : IDisposable
{
    private static readonly TimeSpan _clientTimeout = TimeSpan.FromSeconds(8);

    private readonly TemporaryFolder _folder = new();
    private readonly ProcessTime _clientTime;
    private readonly HttpMessageInvoker _http;
    private int _requests;

    /// <param name="world">The run.</param>
    /// <param name="singleCluster">The size of a cluster that runs alone, and is no site; null for sites.</param>
    /// <param name="needsThree">Whether there must be three sites. Otherwise the seed may draw two.</param>
    public LinkedSites(World world, int? singleCluster = null, bool needsThree = false)
    {
        World = world;
        Network = new Network(world);
        MaxSkew = world.Chance(0.3) ? TimeSpan.Zero : world.Between(100, 20_000);
        Backlog = TimeSpan.FromSeconds(world.Pick<int>([10, 150, 1000]));
        string[] names =
            singleCluster is not null ? ["n"]
            : needsThree || world.Chance(0.7) ? ["eu", "us", "ap"]
            : ["eu", "us"];
        All = [.. names.Select(name => new SimulatedSite(name, this, _folder, singleCluster))];
        Nodes = [.. All.SelectMany(site => site.Nodes)];
        _clientTime = new ProcessTime(world, TimeSpan.Zero);
        _http = new HttpMessageInvoker(new HttpLink(this, this, _clientTime));
    }

    public World World { get; }

    public Network Network { get; }

    /// <summary>How far the clocks of two sites differ at most.</summary>
    public TimeSpan MaxSkew { get; }

    /// <summary>The option <c>--site-backlog</c>. It also decides how often sites sweep and compare.</summary>
    public TimeSpan Backlog { get; }

    public List<SimulatedSite> All { get; }

    public List<SiteNode> Nodes { get; }

    /// <summary>Whether clients hold their requests back.</summary>
    public bool IsQuiet { get; set; } = true;

    /// <summary>How many rows were sent as deltas.</summary>
    public int Deltas { get; set; }

    /// <summary>How many pages of the log were sent to links that had not managed to apply their deltas.</summary>
    public int PagesWithoutDeltas { get; set; }

    /// <summary>After how many settles a node had the progress of its subscription stored as deltas.</summary>
    public int SettlesWithDeltas { get; set; }

    /// <summary>Starts the nodes that are due and has the logs go on, from now on.</summary>
    public void Beat()
    {
        foreach (var node in Nodes.Where(node => node.Process is null && node.DownUntil <= World.Now))
        {
            World.Note($"{node} starts");
            node.Process = new SiteProcess(this, node);
            World.Start(node.Process.StartAsync);
        }

        All.ForEach(site => site.Log.Beat());
        World.After(ModelLog.Heartbeat, Beat);
    }

    /// <summary>Sends a request to any node of a site.</summary>
    public async Task<Reply> SendAsync(
        SimulatedSite site,
        string method,
        string target,
        string? json = null,
        string? idempotencyKey = null,
        string? fence = null,
        string? session = null,
        bool mayBeMalformed = false
    )
    {
        var url = new Uri(World.Pick(site.Nodes).Member.Url, target);
        using var request = new HttpRequestMessage(new HttpMethod(method), url);
        if (json is not null)
        {
            request.Content = new StringContent(json, new MediaTypeHeaderValue("application/json"));
        }

        if (idempotencyKey is not null)
        {
            request.Headers.Add("Idempotency-Key", idempotencyKey);
        }

        if (fence is not null)
        {
            request.Headers.Add("Raft-Fence", fence);
        }

        if (session is not null)
        {
            request.Headers.Add("Raft-Session", session);
            request.Headers.Add("Accept", "application/json");
        }

        using var timeout = new CancellationTokenSource(_clientTimeout, _clientTime);
        try
        {
            using var response = await _http.SendAsync(request, timeout.Token);
            var body = await response.Content.ReadAsByteArrayAsync(CancellationToken.None);
            var reply = new Reply((int)response.StatusCode, Encoding.UTF8.GetString(body))
            {
                Session = response.Headers.TryGetValues("Raft-Session", out var tokens) ? tokens.First() : null,
            };
            var isWrong = reply.Status == 500 || (reply.Status == 400 && !mayBeMalformed);
            World.Require(!isWrong, $"{method} {url} {json} gets {reply.Text}");
            return reply;
        }
        catch (Exception failed) when (failed is HttpRequestException or OperationCanceledException)
        {
            return new Reply(0, failed.Message);
        }
    }

    /// <summary>Repeats a request until it is done.</summary>
    public Task InsistAsync(
        SimulatedSite site,
        string method,
        string target,
        string? json,
        string? idempotencyKey = null
    ) =>
        World.UntilAsync(async () =>
            await SendAsync(site, method, target, json, idempotencyKey) is { IsDone: false } reply
                ? $"{method} {target} at {site} gets {reply}"
                : null
        );

    /// <summary>Runs one request of a client after the other, unless the sites are to be quiet.</summary>
    public async Task RepeatAsync(double maxPauseMs, Func<Task> request)
    {
        while (true)
        {
            await World.DelayAsync(5, maxPauseMs);
            if (!IsQuiet)
            {
                _requests++;
                await request();
                _requests--;
            }
        }
    }

    /// <summary>Ends all faults, and waits for the requests of the clients.</summary>
    public Task HealAsync()
    {
        World.Note("all faults end");
        IsQuiet = true;
        Network.Heal();
        Nodes.ForEach(node => node.DownUntil = node.LagsUntil = TimeSpan.Zero);
        return World.UntilAsync(() =>
            _requests > 0 || !Nodes.TrueForAll(node => node.IsRunning) ? "a request or a pause goes on" : null
        );
    }

    public void Dispose()
    {
        Nodes.ForEach(node => node.Store.Abandon());
        _http.Dispose();
        _folder.Dispose();
    }
}
