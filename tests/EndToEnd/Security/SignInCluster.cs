using RaftCluster.Client;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.EndToEnd.Security;

/// <summary>Real nodes that require tokens, and may fetch keys from loopback.</summary>
internal sealed class SignInCluster : IAsyncDisposable
{
    public const string Admin = "the-token-of-those-who-run-it";

    private readonly List<NodeProcess> _nodes = [];

    private SignInCluster() { }

    public TemporaryFolder Folder { get; } = new();

    public IReadOnlyList<NodeProcess> Nodes => _nodes;

    /// <summary>Starts the nodes, and waits until they are ready.</summary>
    public static async Task<SignInCluster> StartAsync(int count, params string[] options)
    {
        var cluster = new SignInCluster();
        var tokens = cluster.WriteFile("admin", Admin);
        var settings = Enumerable
            .Range(1, count)
            .Select(at => TestCluster.NewSettings($"n{at}", cluster.Folder.Sub($"n{at}"), []))
            .ToList();
        var members = string.Join(',', settings.Select(node => $"{node.Id}={node.Url}/{node.Peer}"));
        string[] all = ["--admin-token-file", tokens, "--issuer-allow", "127.0.0.1", .. options];
        cluster._nodes.AddRange(
            settings.Select(node => new NodeProcess(node with { Members = members, Options = all }))
        );
        await cluster.StartAllAsync();
        return cluster;
    }

    public static Task<Answer> SendAsync(NodeProcess node, string token, string request)
    {
        var parts = request.Split(' ', 3);
        var authorization = ("Authorization", $"Bearer {token}");
        return node.Client.SendAsync(new HttpMethod(parts[0]), parts[1], parts.ElementAtOrDefault(2), authorization);
    }

    /// <summary>Starts the nodes that are down, and waits until each one serves reads.</summary>
    public async Task StartAllAsync()
    {
        _nodes.FindAll(node => !node.IsUp).ForEach(node => node.Start());
        foreach (var node in _nodes)
        {
            using var client = new RaftClusterClient(Options with { Endpoints = [node.Settings.Http], Token = Admin });
            await client.GetAsync("ready", cancellation: TestContext.Current.CancellationToken);
        }
    }

    /// <summary>The options of a client without a token.</summary>
    public RaftClusterOptions Options =>
        new() { Endpoints = [.. _nodes.Select(node => node.Settings.Http)], Patience = TestCluster.StartBound };

    public string WriteFile(string name, string text)
    {
        var path = Path.Combine(Folder.Path, name);
        File.WriteAllText(path, text);
        return path;
    }

    public Task<RaftctlRun> RaftctlAsync(string token, params string[] words) =>
        RaftctlRun.OfAsync(_nodes, [.. words, "--token-file", WriteFile("caller", token)]);

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }

        Folder.Dispose();
    }
}
