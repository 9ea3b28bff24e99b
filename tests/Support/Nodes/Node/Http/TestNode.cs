using System.Collections.Immutable;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Host;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>One node's HTTP side over real rows and a real port, with scripted agreement.</summary>
internal sealed class TestNode : IAsyncDisposable
{
    public const ulong ClusterId = 0x1122334455667788;

    private readonly TemporaryFolder _folder;
    private readonly ApiServer _server;

    private TestNode(
        TemporaryFolder folder,
        RowStore store,
        TestConsensus consensus,
        LeaseService leases,
        ApiServer server,
        Member self
    ) => (_folder, Store, Consensus, Leases, _server, Self) = (folder, store, consensus, leases, server, self);

    public RowStore Store { get; }

    public string StoreFolder => Path.Combine(_folder.Path, "rows");

    public TestConsensus Consensus { get; }

    public LeaseService Leases { get; }

    /// <summary>The room on its disk; null when nobody watches it.</summary>
    public NodeSpace? Space { get; private init; }

    public Member Self { get; }

    public TimeProvider Time { get; private init; } = null!;

    /// <summary>What it measures of itself.</summary>
    public NodeDiagnosis Diagnosis { get; private init; } = null!;

    public LeaderlessNode Leaderless { get; private init; } = null!;

    /// <summary>What is wrong with the data folder.</summary>
    public string? NotWritable { get; set; }

    public static History History { get; } = new(ClusterId, 1);

    /// <summary>The warnings of its API.</summary>
    public LogLines Logged { get; private init; } = null!;

    public BackupSource Backups { get; private init; } = null!;

    public TestCopies Copies { get; private init; } = null!;

    public HttpClient Http { get; private init; } = null!;

    public HttpClient Http2 { get; private init; } = null!;

    private IDisposable? RunningClock { get; init; }

    /// <summary>Starts one node that leads.</summary>
    /// <param name="change">Changes its options.</param>
    /// <param name="volume">Its disk; null when nobody watches its room.</param>
    /// <param name="audit">Its audit log; null for one of its own.</param>
    /// <param name="history">Its cluster's history; null for the one of all tests.</param>
    /// <param name="prepare">Gives it rows before it leads.</param>
    /// <param name="time">Its clock; null for the test's <see cref="TestClock"/>.</param>
    public static async Task<TestNode> LeaderAsync(
        Func<NodeOptions, NodeOptions>? change = null,
        IVolume? volume = null,
        AuditLog? audit = null,
        History? history = null,
        Action<TestNode>? prepare = null,
        TimeProvider? time = null
    )
    {
        for (var tries = 0; ; tries++)
        {
            try
            {
                var member = Members(1)[0];
                var node = await StartAsync(member, [member], change, volume, audit, history, time);
                prepare?.Invoke(node);
                node.Consensus.Lead();
                return node;
            }
            catch (IOException) when (tries < 3)
            {
                // Somebody took the port between its choice and its use.
            }
        }
    }

    /// <summary>Starts a leader and a follower.</summary>
    public static async Task<(TestNode Leader, TestNode Follower)> PairAsync(
        Func<NodeOptions, NodeOptions>? change = null,
        TimeProvider? time = null
    )
    {
        var members = Members(2);
        var leader = await StartAsync(members[0], members, change, time: time);
        var follower = await StartAsync(members[1], members, change, time: time);
        leader.Consensus.Lead();
        follower.Consensus.Follow(leader.Consensus, leader.Self);
        return (leader, follower);
    }

    public static async Task<TestNode> StartAsync(
        Member self,
        ImmutableArray<Member> members,
        Func<NodeOptions, NodeOptions>? change = null,
        IVolume? volume = null,
        AuditLog? audit = null,
        History? history = null,
        TimeProvider? time = null,
        Action<TestConsensus>? beforeListening = null
    )
    {
        var options = new NodeOptions
        {
            Node = self.Id,
            Data = "unused",
            Http = self.Url,
            Peer = self.Peer,
            Members = members,
            ClusterId = ClusterId,
            // Longer than this machine may stand still.
            Wait = TimeSpan.FromSeconds(30),
        };
        options = change?.Invoke(options) ?? options;
        time ??= TestClock.Current;
        var folder = new TemporaryFolder();
        var store = RowStore.Open(
            Path.Combine(folder.Path, "rows"),
            new RowStoreOptions { BlockCacheBytes = 8 << 20, WriteBufferBytes = 8 << 20 }
        );
        var consensus = new TestConsensus(self, members, store, time) { Clock = time };
        beforeListening?.Invoke(consensus);
        TestNode? node = null;
        var leases = new LeaseService(consensus, store, time);
        store.LeaseListener = leases;
        leases.Start();
        var copies = new TestCopies(store, folder.Path);
        var backups = new BackupSource(options, history ?? History, consensus, store, copies, time);
        var space = volume is null
            ? null
            : new NodeSpace(
                self.Id,
                folder.Path,
                () => "rows",
                options.DiskReserve,
                volume,
                new QuickTime(),
                NullLogger.Instance
            );
        consensus.Room = space is null
            ? null
            : new DiskAdmission(self.Id, store, _ => space.Current, static () => null);
        var diagnosis = new NodeDiagnosis(time);
        var leaderless = new LeaderlessNode(
            LeaderlessOptions.Of(options, folder.Path, space) with
            {
                Log = new PlacementLog(consensus),
            },
            new OnlyHolder(self.Id),
            store,
            time,
            NullLogger.Instance
        );
        backups.GatherLeaderlessRows = leaderless.StartBackupAsync;
        var logged = new LogLines();
        var server = await NodeHost.StartApiAsync(
            options,
            history ?? History,
            consensus,
            store,
            leases,
            backups,
            () => node?.NotWritable,
            logged.Factory,
            time,
            space,
            diagnosis,
            audit ?? AuditLog.Of(folder.Path, self.Id),
            leaderless: leaderless
        );
        return node = new TestNode(folder, store, consensus, leases, server, self)
        {
            Time = time,
            RunningClock = (time as TestClock)?.Run(),
            Logged = logged,
            Backups = backups,
            Copies = copies,
            Space = space,
            Diagnosis = diagnosis,
            Leaderless = leaderless,
            Http = Client(self.Url, options.Security, HttpVersion.Version11),
            Http2 = Client(self.Url, options.Security, HttpVersion.Version20),
        };
    }

    public static ImmutableArray<Member> Members(int count)
    {
        var ports = FreePorts.Find(2 * count);
        return
        [
            .. Enumerable
                .Range(0, count)
                .Select(at => new Member(
                    $"n{at + 1}",
                    new Uri($"http://127.0.0.1:{ports[at]}"),
                    new IPEndPoint(IPAddress.Loopback, ports[count + at])
                )),
        ];
    }

    /// <summary>Sends a request; headers are written <c>"Name: value"</c>.</summary>
    public Task<Answer> SendAsync(string verb, string target, string? body = null, params string[] headers) =>
        SendAsync(Http, verb, target, body is null ? null : Encoding.UTF8.GetBytes(body), headers);

    public Task<Answer> PutAsync(string key, string value, params string[] headers) =>
        SendAsync("PUT", $"/v1/kv/{key}", value, headers);

    public Task<Answer> GetAsync(string target, params string[] headers) => SendAsync("GET", target, null, headers);

    /// <summary>Waits for a condition on the rows of several nodes. See the other overload.</summary>
    public static Task WhenRowsAsync(string what, IEnumerable<TestNode> nodes, Func<bool> holds) =>
        ChangeSignal.WhenAsync(
            what,
            [.. nodes.Select(static node => node.Consensus.Changed)],
            () => Task.FromResult(holds())
        );

    /// <summary>
    /// Waits for a condition on <see cref="Store"/>, which is checked after each applied entry. A condition that also
    /// reads the time, a node's memory or a table without a leader needs <see cref="Eventually"/> instead.
    /// </summary>
    public Task WhenRowsAsync(string what, Func<bool> holds) => WhenRowsAsync(what, [this], holds);

    /// <summary>
    /// Waits for the response to a GET, which is repeated after each applied entry. Use it only if the condition
    /// depends on nothing but this node's <see cref="Store"/>.
    /// </summary>
    public Task WhenResponseAsync(string what, string target, Func<Answer, bool> holds)
    {
        return ChangeSignal.WhenAsync(
            what,
            [Consensus.Changed],
            async () => holds(await Eventually.HasAsync<Answer>(what, AskAsync))
        );

        // An overload or a timeout says nothing about the rows, and no entry announces its end.
        async Task<Answer?> AskAsync()
        {
            var answer = await GetAsync(target);
            return answer.Status is 429 or >= 500 ? null : answer;
        }
    }

    /// <summary>Waits until a lease has ended. A new leader knows no lease until it has loaded them.</summary>
    public async Task WaitForEndOfLeaseAsync(long lease)
    {
        var cancellation = TestContext.Current.CancellationToken;
        await Eventually.HoldsAsync("the leases are loaded", () => Leases.LeadsAsync(cancellation).AsTask());
        await Leases.WhenEnded(lease).WaitAsync(cancellation);
    }

    public static async Task<Answer> SendAsync(
        HttpClient http,
        string verb,
        string target,
        byte[]? body,
        params string[] headers
    )
    {
        var uri = new Uri(
            http.BaseAddress!.GetLeftPart(UriPartial.Authority) + target,
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
        );
        using var request = new HttpRequestMessage(new HttpMethod(verb), uri)
        {
            Version = http.DefaultRequestVersion,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = body is null ? null : new ByteArrayContent(body),
        };
        foreach (var header in headers)
        {
            var (name, value) = (header[..header.IndexOf(':')], header[(header.IndexOf(':') + 1)..].Trim());
            if (!request.Headers.TryAddWithoutValidation(name, value))
            {
                request.Content!.Headers.TryAddWithoutValidation(name, value);
            }
        }

        using var response = await http.SendAsync(request);
        var bytes = await response.Content.ReadAsByteArrayAsync();
        var read = response
            .Headers.Concat(response.Content.Headers)
            .ToDictionary(
                header => header.Key,
                header => string.Join(", ", header.Value),
                StringComparer.OrdinalIgnoreCase
            );
        return new Answer((int)response.StatusCode, read, bytes, response.Version);
    }

    /// <summary>Sends bytes as they are, and gives the beginning of the answer.</summary>
    public static async Task<string> SendRawAsync(TestNode node, string request)
    {
        using var client = new System.Net.Sockets.TcpClient();
        await client.ConnectAsync(node.Self.Url.Host, node.Self.Url.Port);
        await client.GetStream().WriteAsync(Encoding.UTF8.GetBytes(request));
        var answer = new byte[12];
        await client.GetStream().ReadExactlyAsync(answer);
        return Encoding.ASCII.GetString(answer);
    }

    /// <summary>The readers of the change feed.</summary>
    public ChangeHub Feeds => _server.Feeds;

    /// <summary>The parts that requests use, for a test that asks without HTTP.</summary>
    public HttpServices Services => _server.Node;

    public SubscriptionManager Subscriptions => Services.Get<SubscriptionManager>();

    public Rooms Rooms => Services.Get<Rooms>();

    /// <summary>Stops to listen, and finishes what is under way.</summary>
    public Task StopGentlyAsync(CancellationToken cancellation) => _server.StopAsync(cancellation);

    /// <summary>Stops to listen, as a node that dies does.</summary>
    public async Task StopAsync()
    {
        await _server.StopAsync(new CancellationToken(canceled: true));

        // A process that another test is starting briefly inherits the listener, which then still takes connections.
        await Eventually.HoldsAsync("the port is closed", () => FreePorts.IsFree(Self.Url.Port));
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        Http2.Dispose();
        await _server.DisposeAsync();
        await Leases.DisposeAsync();
        await Leaderless.DisposeAsync();
        Backups.Dispose();
        if (Space is not null)
        {
            await Space.DisposeAsync();
        }

        RunningClock?.Dispose();

        // Its folder goes, so nothing is written out.
        Store.Abandon();

        // An aborted request may still read the store, whose files Windows can't delete until it has left.
        var failure = "";
        await Eventually.HoldsAsync("the folder is deleted", () => Task.FromResult(TryDelete()), () => failure);

        bool TryDelete()
        {
            try
            {
                _folder.Dispose();
                return true;
            }
            catch (IOException held) when (OperatingSystem.IsWindows())
            {
                failure = held.Message;
                return false;
            }
        }
    }

    private static HttpClient Client(Uri url, NodeSecurity security, Version version) =>
        new(
            new SocketsHttpHandler
            {
                AllowAutoRedirect = false,
                SslOptions = security.Certificates?.ToItself() ?? new(),
            }
        )
        {
            BaseAddress = security.AddressOf(url),
            DefaultRequestVersion = version,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
}

/// <summary>An answer, read whole.</summary>
internal sealed record Answer(int Status, IReadOnlyDictionary<string, string> Headers, byte[] Bytes, Version Version)
{
    public string Text => Encoding.UTF8.GetString(Bytes);

    public JsonElement Json => JsonDocument.Parse(Bytes).RootElement;

    public string Code => Json.GetProperty("code").GetString()!;

    public string Outcome => Json.GetProperty("outcome").GetString()!;

    public string? Field => Json.TryGetProperty("field", out var name) ? name.GetString() : null;

    public string? this[string header] => Headers.TryGetValue(header, out var value) ? value : null;

    public long Revision => long.Parse(Headers["Raft-Revision"], System.Globalization.CultureInfo.InvariantCulture);
}
