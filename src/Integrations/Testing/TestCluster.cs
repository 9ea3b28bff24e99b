using System.Diagnostics;
using System.Security.Cryptography;
using RaftCluster.Client;

namespace RaftCluster.Testing;

/// <summary>
/// A cluster of real node processes on this machine, for tests. Disposing of it stops the nodes and deletes their data.
/// </summary>
public sealed class TestCluster : IAsyncDisposable
{
    private const int MaxNodes = 9;
    private const int MaxTries = 3;

    // The exit code of a node that could not listen on its address.
    private const int PortTaken = 4;

    private static readonly TimeSpan _healthTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(50);

    private readonly TimeSpan _timeout;
    private readonly DirectoryInfo _folder;
    private readonly RaftClusterOptions _clientOptions;
    private bool _isDisposed;

    private TestCluster(int nodes, TestClusterOptions options, NodeCommand command)
    {
        // Each node needs two ports. The first half of the list is for HTTP, and the second for the peers.
        var ports = options.FirstPort is { } first
            ? [.. Enumerable.Range(first, 2 * nodes)]
            : FreePorts.Find(2 * nodes);
        var peerHost = options.NetworkFaults ? PeerProxy.Host : "127.0.0.1";
        var addresses = Enumerable
            .Range(0, nodes)
            .Select(i => (Id: $"n{i + 1}", Http: $"http://127.0.0.1:{ports[i]}", Peer: ports[nodes + i]))
            .ToList();
        var members = string.Join(
            ',',
            addresses.Select(address => $"{address.Id}={address.Http}/{peerHost}:{address.Peer}")
        );
        AdminToken = options.RequireTokens ? RandomNumberGenerator.GetHexString(64) : null;
        _timeout = options.Timeout;
        Endpoints = [.. addresses.Select(address => new Uri(address.Http))];

        // The client reads the token's file, and must fail before there is a folder to remove.
        _clientOptions = new()
        {
            Endpoints = [.. Endpoints],
            Token = AdminToken,
            TokenFile = AdminTokenFileOf(options.Arguments),
        };
        Client = CreateClient();
        _folder = Directory.CreateTempSubdirectory("raftcluster-");
        List<string> arguments = [.. options.Arguments];
        if (options.NetworkFaults)
        {
            arguments.Add("--listen=127.0.0.1");
        }

        if (AdminToken is not null)
        {
            var file = Path.Combine(_folder.FullName, "admin-token");
            File.WriteAllText(file, AdminToken);
            arguments.Add($"--admin-token-file={file}");
        }

        Nodes = addresses.ConvertAll(address => new TestClusterNode(
            this,
            address.Id,
            new Uri(address.Http),
            options.NetworkFaults ? address.Peer : null,
            command.FileName,
            [
                .. command.Arguments,
                "--node",
                address.Id,
                "--data",
                Path.Combine(_folder.FullName, address.Id),
                "--http",
                address.Http,
                "--peer",
                $"{peerHost}:{address.Peer}",
                "--members",
                members,
                "--exit-with-parent",
                .. arguments,
            ]
        ));
        ConnectionString =
            $"Endpoints={string.Join(',', addresses.Select(address => address.Http))}"
            + (AdminToken is null ? "" : $";Token={AdminToken}");
    }

    /// <summary>The nodes, also those that are down.</summary>
    public IReadOnlyList<TestClusterNode> Nodes { get; }

    /// <summary>The nodes' HTTP endpoints.</summary>
    public IReadOnlyList<Uri> Endpoints { get; }

    /// <summary>The connection string, for a service's <c>ConnectionStrings:raft</c>.</summary>
    public string ConnectionString { get; }

    /// <summary>
    /// The token that <see cref="TestClusterOptions.RequireTokens"/> has generated, or null. It is in
    /// <see cref="ConnectionString"/> too.
    /// </summary>
    public string? AdminToken { get; }

    /// <summary>A client that is disposed of with the cluster. It has the administrator's token, if any.</summary>
    public RaftClusterClient Client { get; }

    /// <summary>Starts an empty cluster, and returns when all its nodes are ready.</summary>
    /// <param name="nodes">The number of nodes, from 1 to 9.</param>
    /// <param name="options">The options; null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the start and stops the nodes.</param>
    /// <exception cref="InvalidOperationException">A node ended; the message has its log.</exception>
    /// <exception cref="TimeoutException">A node was not ready in time; the message has the logs.</exception>
    public static async Task<TestCluster> StartAsync(
        int nodes = 3,
        TestClusterOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, MaxNodes);
        options ??= new TestClusterOptions();
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.Timeout, TimeSpan.Zero);
        if (options.NetworkFaults && options.Arguments.Any(word => word.StartsWith("--tls-", StringComparison.Ordinal)))
        {
            throw new ArgumentException("NetworkFaults does not work with TLS between the nodes.", nameof(options));
        }

        var command = NodeCommand.Find(options.NodePath);
        for (var tries = 1; ; tries++)
        {
            var cluster = new TestCluster(nodes, options, command);
            try
            {
                await cluster.StartNodesAsync(cancellationToken).ConfigureAwait(false);
                return cluster;
            }
            catch (Exception failed)
            {
                // Another process may take a port between its choice and its use. Then try again with other ports,
                // unless the caller has fixed them.
                var mayRetry =
                    tries != MaxTries
                    && options.FirstPort is null
                    && failed is InvalidOperationException
                    && cluster.Nodes.Any(node => node.ExitCode == PortTaken);
                await cluster.DisposeAsync().ConfigureAwait(false);
                if (!mayRetry)
                {
                    throw;
                }
            }
        }
    }

    /// <summary>Makes another client, with a session of its own. Its caller disposes of it.</summary>
    public RaftClusterClient CreateClient() => new(_clientOptions);

    /// <summary>Waits until a node leads that is neither paused nor isolated, and returns it.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="InvalidOperationException">No majority runs and is connected.</exception>
    public Task<TestClusterNode> GetLeaderAsync(CancellationToken cancellationToken = default) =>
        UntilAsync(
            "No node is the leader",
            async () =>
            {
                if (!HasMajority)
                {
                    throw new InvalidOperationException(
                        "No node can lead, because no majority runs unpaused and connected."
                    );
                }

                // A node that has just been resumed may still claim to lead, so the newest term decides.
                var connected = Nodes.Where(node => node.IsConnected).ToList();
                var views = await Task.WhenAll(connected.Select(node => StatusOfAsync(node, cancellationToken)))
                    .ConfigureAwait(false);
                var newest = views.OfType<ClusterStatus>().MaxBy(view => (view.Term, view.Leader is not null));
                return connected.Find(node => node.Id == newest?.Leader?.Id);
            },
            cancellationToken
        );

    /// <summary>Kills the leader, and returns it. This does not wait for the next one.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    public async Task<TestClusterNode> KillLeaderAsync(CancellationToken cancellationToken = default)
    {
        var leader = await GetLeaderAsync(cancellationToken).ConfigureAwait(false);
        await leader.KillAsync().ConfigureAwait(false);
        return leader;
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
        {
            return;
        }

        Client.Dispose();
        await Task.WhenAll(Nodes.Select(node => node.KillAsync())).ConfigureAwait(false);
        try
        {
            _folder.Delete(recursive: true);
        }
        catch (Exception held) when (held is IOException or UnauthorizedAccessException)
        {
            // A temporary file that something still holds must not fail a test.
        }
    }

    internal void ThrowIfDisposed() => ObjectDisposedException.ThrowIf(_isDisposed, this);

    /// <summary>
    /// Waits until a node is ready. Without a majority it can't become ready, so any response is enough.
    /// </summary>
    internal Task AwaitReadyAsync(TestClusterNode node, CancellationToken cancellationToken) =>
        UntilAsync(
            $"{node.Id} is not ready",
            async () =>
            {
                var health = await Client
                    .GetHealthAsync(node.Endpoint, _healthTimeout, cancellationToken)
                    .ConfigureAwait(false);
                return health.Ready || !HasMajority || !node.IsConnected ? node : null;
            },
            cancellationToken
        );

    /// <summary>Waits until a node follows no other. Until then it could forward over HTTP, past the proxies.</summary>
    internal Task AwaitLeaderLostAsync(TestClusterNode node, CancellationToken cancellationToken) =>
        UntilAsync(
            $"{node.Id} still follows a leader",
            async () =>
                await StatusOfAsync(node, cancellationToken).ConfigureAwait(false)
                    is { Leader: null }
                        or { Role: "leader" }
                    ? node
                    : null,
            cancellationToken
        );

    private bool HasMajority => Nodes.Count(node => node.IsConnected) > Nodes.Count / 2;

    /// <summary>A node's own view; null if it does not respond.</summary>
    private async Task<ClusterStatus?> StatusOfAsync(TestClusterNode node, CancellationToken cancellationToken)
    {
        try
        {
            return await Client
                .GetNodeStatusAsync(node.Endpoint, _healthTimeout, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (RaftClusterException failed) when (failed.Code is not "unauthenticated")
        {
            return null;
        }
    }

    private static string? AdminTokenFileOf(IReadOnlyList<string> arguments) =>
        arguments
            .SelectMany(static word => word.StartsWith("--", StringComparison.Ordinal) ? word.Split('=', 2) : [word])
            .SkipWhile(static word => word != "--admin-token-file")
            .ElementAtOrDefault(1);

    private async Task StartNodesAsync(CancellationToken cancellationToken)
    {
        foreach (var node in Nodes)
        {
            node.Start();
        }

        foreach (var node in Nodes)
        {
            await AwaitReadyAsync(node, cancellationToken).ConfigureAwait(false);
        }

        await ThrowIfANodeEndedAsync().ConfigureAwait(false);
    }

    private async Task ThrowIfANodeEndedAsync()
    {
        foreach (var node in Nodes)
        {
            await node.ThrowIfEndedAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Polls until the result is not null. It throws at the timeout, or if a node has exited by itself.
    /// </summary>
    private async Task<TestClusterNode> UntilAsync(
        string timeoutMessage,
        Func<Task<TestClusterNode?>> poll,
        CancellationToken cancellationToken
    )
    {
        for (var started = Stopwatch.GetTimestamp(); Stopwatch.GetElapsedTime(started) < _timeout; )
        {
            ThrowIfDisposed();
            try
            {
                if (await poll().ConfigureAwait(false) is { } node)
                {
                    return node;
                }
            }
            catch (RaftClusterException failed) when (failed.Code is not "unauthenticated")
            {
                // The node is not responding yet.
            }

            await ThrowIfANodeEndedAsync().ConfigureAwait(false);
            await Task.Delay(_pause, cancellationToken).ConfigureAwait(false);
        }

        var logs = Nodes.Select(node => $"{Environment.NewLine}{node.Id}:{Environment.NewLine}{node.Log}");
        throw new TimeoutException($"{timeoutMessage} after {_timeout}.{string.Concat(logs)}");
    }
}
