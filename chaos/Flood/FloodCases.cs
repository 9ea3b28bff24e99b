using System.Buffers.Binary;
using System.IO.Compression;
using static RaftCluster.Chaos.Flood.FloodWire;

namespace RaftCluster.Chaos.Flood;

/// <summary>The token that a case presents.</summary>
internal enum FloodCaller
{
    /// <summary>One of its own, which may write.</summary>
    Writer,

    /// <summary>The administrator's.</summary>
    Admin,

    /// <summary>None.</summary>
    Anonymous,
}

/// <summary>One kind of flood: a request or connection that a client can open many times.</summary>
/// <param name="Name">Its name on the command line.</param>
/// <param name="Count">How many there are, half at the leader and half at a follower.</param>
/// <param name="RunAsync">Starts one attempt, and keeps it open until the flood ends or the node ends it.</param>
internal sealed record FloodCase(string Name, int Count, Func<FloodClient, Attempt, Task> RunAsync)
{
    /// <summary>The route or gRPC method that it holds open, as the node names it; null for none.</summary>
    public string? Covers { get; init; }

    /// <summary>How many there are without other cases. A lone caller gets most of the pool for streams.</summary>
    public int CountAlone => Covers is not null && NeedsOverload ? Count * 5 / 2 : Count;

    /// <summary>Whose token it shows.</summary>
    public FloodCaller Caller { get; init; }

    /// <summary>Whether an attempt is restarted after it ends.</summary>
    public bool Repeats { get; init; }

    /// <summary>False if the node queues the excess, or ends it with a different error.</summary>
    public bool NeedsOverload { get; init; } = true;
}

/// <summary>The table of floods. A test fails when a route or gRPC method that can stay open is not in it.</summary>
internal static class FloodCases
{
    /// <summary>About as many streams as one token gets on a node of 512 MiB.</summary>
    private const int Streams = 5000;

    private const int Locks = 100;
    private const string Etcd = "/etcdserverpb.";

    private static readonly byte[] _long = new byte[1_000_000];
    private static readonly byte[] _unfinishedHead = [.. "GET /"u8, .. Enumerable.Repeat((byte)'a', 200_000)];
    private static readonly Lazy<byte[]> _compressed = new(static () => Compressed(new byte[3_000_000]));
    private static readonly Lazy<byte[]> _removals = new(static () => Removals(clients: 12_000));

    /// <summary>All cases.</summary>
    public static IReadOnlyList<FloodCase> All { get; } = [.. OfHttp(), .. OfGrpc(), .. OfFeatures()];

    /// <summary>Stores what the cases read and wait for.</summary>
    public static async Task PrepareAsync(FloodCluster cluster)
    {
        for (var part = 0; part < 5; part++)
        {
            var puts = Enumerable
                .Range(part * 1000, 1000)
                .Select(static at => $$"""{"op":"put","key":"backlog/{{at}}/{{new string('k', 1000)}}","value":"v"}""");
            await cluster.AskAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
            await cluster.AskAsync("PUT", $"/v1/kv/long/{part}", new string('v', _long.Length));
        }

        for (var at = 0; at < Locks; at++)
        {
            await cluster.AskAsync("PUT", $"/v1/locks/held{at}?ttl=2h&owner=holder");

            // An older key keeps every claim of etcd's lock or election waiting.
            await cluster.AskAsync("PUT", $"/v1/kv/claimed{at}/first", "v");
        }

        await cluster.AskAsync("PUT", "/v1/tables/notes", "{}");
        await cluster.AskAsync("PUT", "/v1/subscriptions/idle", """{"prefix":"nothing/"}""");
        await cluster.AskAsync("POST", "/v3/auth/user/add", """{"name":"ann","password":"right"}""");
        await cluster.AskAsync("PUT", "/v1/sites/here", """{"own":true}""");
        await cluster.AskAsync("PUT", "/v1/sites/there", $$"""{"urls":["{{cluster.SilentUrl}}"]}""");
    }

    /// <summary>Removes the subscriptions that cases have made, since their number is limited.</summary>
    public static async Task CleanUpAsync(FloodCluster cluster)
    {
        var listed = await cluster.AskAsync("GET", "/v1/subscriptions");
        var names = listed
            .GetProperty("items")
            .EnumerateArray()
            .Select(static item => item.GetProperty("name").GetString());
        await Task.WhenAll(
            names
                .Where(static name => name != "idle")
                .Select(name => cluster.AskAsync("DELETE", $"/v1/subscriptions/{name}"))
        );
    }

    private static FloodCase[] OfHttp() =>
        [
            new("connections", Streams, static (client, at) => client.IdleAsync(at, []))
            {
                Caller = FloodCaller.Anonymous,
            },
            new(
                "unfinished-bodies",
                400,
                static (client, at) => client.SendAsync(at, "PUT", "/v1/kv/a", Unfinished(_long))
            ),
            new("slow-requests", 4400, static (client, at) => client.StallAsync(at, "/v1/txn")),
            new("unfinished-heads", 3000, static (client, at) => client.IdleAsync(at, _unfinishedHead))
            {
                Caller = FloodCaller.Anonymous,
            },
            new(
                "unread-bodies",
                800,
                static (client, at) => client.SendUnreadAsync(at, "/v1/changes?prefix=nothing/", _long)
            )
            {
                NeedsOverload = false,
            },
            new("unread-rows", 600, static (client, at) => client.SendAsync(at, "GET", "/v1/kv/long/0", reads: false)),
            new(
                "large-puts",
                192,
                static (client, at) => client.SendAsync(at, "PUT", "/v1/kv/large", new ByteArrayContent(_long))
            )
            {
                Repeats = true,
                NeedsOverload = false,
            },
            new("feeds", 2400, static (client, at) => client.FollowAsync(at, "/v1/changes?prefix=nothing/"))
            {
                Covers = "GET /v1/changes",
            },
            new(
                "unread-feeds",
                Streams,
                static (client, at) => client.SendAsync(at, "GET", "/v1/changes?prefix=long/&from=1", reads: false)
            ),
            new(
                "lock-waiters",
                Streams,
                static (client, at) =>
                    client.SendAsync(at, "PUT", $"/v1/locks/held{at.Number % Locks}?ttl=1m&owner=o{at.Number}&wait=10m")
            )
            {
                Covers = "PUT /v1/locks/{name}",
            },
            new("backups", 200, static (client, at) => client.SendAsync(at, "GET", "/v1/snapshot", reads: false))
            {
                Covers = "GET /v1/snapshot",
                Caller = FloodCaller.Admin,
                NeedsOverload = false,
            },
            new(
                "site-links",
                Streams,
                static (client, at) => client.SendAsync(at, "GET", "/v1/sites/there/changes?from=999999999&wait=10m")
            )
            {
                Covers = "GET /v1/sites/{name}/changes",
                Caller = FloodCaller.Admin,
            },
        ];

    private static FloodCase[] OfGrpc() =>
        [
            Grpc(
                "health-watches",
                "/grpc.health.v1.Health/Watch",
                2000,
                static _ => Unary(Field(1, new byte[60_000]))
            ) with
            {
                Caller = FloodCaller.Anonymous,
            },
            Grpc("unfinished-calls", Etcd + "KV/Put", 2 * Streams, static _ => Streaming()),
            Grpc("keep-alives", Etcd + "Lease/LeaseKeepAlive", Streams, static _ => Streaming()),
            Grpc("watch-streams", Etcd + "Watch/Watch", Streams, static at => Streaming(Watch(at.Number))),
            Grpc("watches", Etcd + "Watch/Watch", 8, static _ => Streaming(Enumerable.Range(0, 10_000).Select(Watch))),
            Grpc(
                "unread-watches",
                Etcd + "Watch/Watch",
                Streams,
                static _ => Streaming(Field(1, [.. Range("backlog"), .. Field(3, 1)])),
                reads: false
            ),
            Grpc("unread-ranges", Etcd + "KV/RangeStream", 600, static _ => Unary(Range("long")), reads: false),
            Grpc("observers", "/v3electionpb.Election/Observe", Streams, ClaimedName),
            Grpc("etcd-locks", "/v3lockpb.Lock/Lock", Streams, ClaimedName),
            Grpc("campaigns", "/v3electionpb.Election/Campaign", Streams, ClaimedName),
            Grpc("etcd-snapshots", Etcd + "Maintenance/Snapshot", 200, static _ => Unary([]), reads: false) with
            {
                Caller = FloodCaller.Admin,
                NeedsOverload = false,
            },
            Grpc(
                "wrong-passwords",
                Etcd + "Auth/Authenticate",
                200,
                static _ => Unary([.. Field(1, "ann"), .. Field(2, "wrong")])
            ) with
            {
                Caller = FloodCaller.Anonymous,
                Repeats = true,
                NeedsOverload = false,
            },
            new(
                "compressed-calls",
                400,
                static (client, at) =>
                    client.CallAsync(at, Etcd + "KV/Put", new ByteArrayContent(_compressed.Value), encoding: "gzip")
            )
            {
                Repeats = true,
                NeedsOverload = false,
            },
            Grpc(
                "range-comparisons",
                Etcd + "KV/Txn",
                24,
                static at => Unary(Comparisons(writes: at.Number % 4 < 2))
            ) with
            {
                Repeats = true,
                NeedsOverload = false,
            },
        ];

    private static FloodCase[] OfFeatures() =>
        [
            new(
                "takes",
                Streams,
                static (client, at) =>
                    client.SendAsync(at, "POST", $"/v1/subscriptions/idle/take?worker=w{at.Number}&wait=1m")
            )
            {
                Covers = "POST /v1/subscriptions/{name}/take",
            },
            new(
                "subscription-backlogs",
                250,
                static (client, at) =>
                    client.SendAsync(
                        at,
                        "PUT",
                        $"/v1/subscriptions/backlog{at.Number}",
                        Json("""{"prefix":"backlog/","from":1}""")
                    )
            )
            {
                NeedsOverload = false,
            },
            new(
                "hanging-webhooks",
                250,
                static (client, at) =>
                    client.SendAsync(
                        at,
                        "PUT",
                        $"/v1/subscriptions/hook{at.Number}",
                        Json(
                            $$$"""{"prefix":"backlog/","from":1,"push":{"url":"{{{client.Cluster.SilentUrl}}}/hook"}}"""
                        )
                    )
            )
            {
                Caller = FloodCaller.Admin,
                NeedsOverload = false,
            },
            new("sockets", 2400, static (client, at) => client.EditAsync(at, $"empty{at.Number}", []))
            {
                Covers = "GET /v1/documents/{table}/{name}",
            },
            new(
                "large-documents",
                24,
                static (client, at) => client.EditAsync(at, $"large{at.Number}", [_removals.Value])
            ),
            new("unread-editors", 400, EditUnreadAsync) { NeedsOverload = false },
        ];

    private static FloodCase Grpc(
        string name,
        string method,
        int count,
        Func<Attempt, HttpContent> body,
        bool reads = true
    ) => new(name, count, (client, at) => client.CallAsync(at, method, body(at), reads)) { Covers = method };

    private static HttpContent ClaimedName(Attempt attempt) => Unary(Field(1, $"claimed{attempt.Number % Locks}"));

    /// <summary>Of each twenty editors of a document, the first types and the others never read.</summary>
    private static Task EditUnreadAsync(FloodClient client, Attempt attempt)
    {
        const int Length = 200_000;
        var name = $"unread{attempt.Number / 20}";
        var author = Environment.TickCount64 % int.MaxValue;
        var updates = Enumerable.Range(0, 15).Select(at => Letters(author, at * Length, Length));
        return attempt.Number % 20 == 0
            ? client.EditAsync(attempt, name, updates)
            : client.EditAsync(attempt, name, [], reads: false);
    }

    /// <summary>A gRPC message in gzip, with its prefix.</summary>
    private static byte[] Compressed(byte[] message)
    {
        using var stream = new MemoryStream();
        stream.Write([1, 0, 0, 0, 0]);
        using (var gzip = new GZipStream(stream, CompressionLevel.Optimal, leaveOpen: true))
        {
            gzip.Write(message);
        }

        var frame = stream.ToArray();
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
        return frame;
    }

    private static byte[] Watch(int number) => Field(1, Field(1, $"watched/{number}"));

    private static byte[] Range(string folder) => [.. Field(1, $"{folder}/"), .. Field(2, $"{folder}0")];

    /// <summary>A transaction that compares the revisions of a range 128 times.</summary>
    private static byte[] Comparisons(bool writes)
    {
        var compare = Field(
            1,
            [.. Field(1, 1), .. Field(2, 2), .. Field(3, "backlog/"), .. Field(6, 0), .. Field(64, "backlog0")]
        );
        var put = writes ? Field(2, Field(2, Field(1, "compared"))) : [];
        return [.. Enumerable.Repeat(compare, 128).SelectMany(static bytes => bytes), .. put];
    }
}
