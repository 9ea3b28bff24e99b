using System.Collections.Concurrent;
using RaftCluster.Client;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Client;

/// <summary>The members are a, b and c, of which b leads. Unless a test lists more, the client knows only a.</summary>
public sealed class ReadFromTests : HttpMessageHandler
{
    private readonly VirtualTime _time = new(jumps: false);
    private readonly ConcurrentQueue<(string Host, string Path, bool HasToken)> _sent = new();
    private readonly ConcurrentDictionary<string, string> _states = new()
    {
        ["a"] = "",
        ["b"] = "",
        ["c"] = "",
    };
    private readonly TaskCompletionSource _release = new();
    private string _leader = "b";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(null, "a")]
    [InlineData(ReadFrom.Leader, "b")]
    [InlineData(ReadFrom.Listed, "ac")]
    [InlineData(ReadFrom.Nearest, "abc")]
    public async Task Reads_and_feeds_go_to_the_chosen_nodes(ReadFrom? from, string nodes)
    {
        using var client = Open(from, "http://a,http://c");

        Assert.Equal(nodes, await ReadersAsync(client));
        Assert.Equal(nodes, await FeedersAsync(client));
    }

    [Theory, InlineData("far"), InlineData("unready"), InlineData("down"), InlineData("foreign")]
    public async Task Unfit_member_gets_no_read_and_no_token(string state)
    {
        _states["c"] = state;
        using var client = Open();

        Assert.Equal("ab", await ReadersAsync(client));
        Assert.DoesNotContain(_sent, sent => sent is ("c", _, HasToken: true));
    }

    [Fact]
    public async Task First_read_waits_for_a_near_node_that_is_still_connecting()
    {
        _states["c"] = "holding";
        using var client = Open();

        var first = ReadAsync(client);
        await Eventually.HoldsAsync("the other two are ready", () => client.Connection.Balancer!.Count == 2);
        Assert.False(first.IsCompleted);
        _release.SetResult();
        await first;

        Assert.Equal(3, client.Connection.Balancer!.Count);
    }

    [Fact]
    public async Task Reads_follow_members_that_come_and_go()
    {
        using var client = Open();
        await ReadersAsync(client);

        (_states["b"], _states["d"]) = ("down", "");
        Assert.Equal("ac", await ReadersAsync(client));
        _time.Advance(TimeSpan.FromSeconds(2));
        Assert.Equal("acd", await ReadersAsync(client));
        (_states["b"], _states["e"]) = ("", "");
        _time.Advance(TimeSpan.FromSeconds(30));
        Assert.Equal("abcde", await ReadersAsync(client));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Cluster_that_takes_an_address_over_serves_nothing(bool follows)
    {
        using var client = Open();
        await ReadersAsync(client);

        _states["c"] = "foreign";

        Assert.Equal("ab", await (follows ? FeedersAsync(client) : ReadersAsync(client)));
    }

    [Fact]
    public async Task Reads_follow_a_new_leader()
    {
        using var client = Open(ReadFrom.Leader);
        Assert.Equal("b", await ReadAsync(client));
        await client.Connection.Survey!.Latest;

        _leader = "c";
        await ReadAsync(client);
        _time.Advance(TimeSpan.FromSeconds(2));

        Assert.Equal("c", await ReadersAsync(client));
    }

    [Fact]
    public async Task Node_that_holds_a_read_gets_no_second_one()
    {
        using var client = Open();
        await ReadersAsync(client);
        _states["c"] = "holding";

        var reads = Enumerable.Range(0, 100).Select(_ => ReadAsync(client)).ToArray();
        _release.SetResult();

        Assert.Single(await Task.WhenAll(reads), "c");
    }

    [Fact]
    public async Task Read_leaves_the_only_endpoint_when_that_is_silent()
    {
        using var client = Open();
        await ReadersAsync(client);
        _states["a"] = "holding";

        var held = Enumerable.Range(0, 100).Select(_ => ReadAsync(client)).First(read => !read.IsCompleted);
        _time.Advance(client.Options.SilenceTimeout);

        Assert.NotEqual("a", await held);
    }

    [Fact]
    public async Task Token_that_may_not_list_members_asks_once_and_uses_the_list()
    {
        _states["a"] = "forbidding";
        using var client = Open(endpoints: "http://a,http://c");
        await ReadersAsync(client);
        _time.Advance(TimeSpan.FromSeconds(30));

        Assert.Equal("ac", await ReadersAsync(client));
        Assert.Single(_sent, sent => sent.Path == "/v1/cluster");
    }

    [Fact]
    public async Task Client_with_TLS_uses_no_address_without_it()
    {
        using var client = Open(endpoints: "https://a");

        Assert.Equal("a", await ReadersAsync(client));
    }

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        var (host, path) = (request.RequestUri!.Host, request.RequestUri.AbsolutePath);
        var state = _states[host];
        _sent.Enqueue((host, path, request.Headers.Contains("Authorization")));
        await (state is "holding" ? _release.Task.WaitAsync(cancellationToken) : Task.CompletedTask);
        if (state is "far")
        {
            _time.Advance(TimeSpan.FromMilliseconds(16));
        }

        var members = string.Join(
            ',',
            _states.Keys.Order().Select(id => $$"""{"id":"{{id}}","url":"http://{{id}}"}""")
        );
        var leader = $$"""{"id":"{{_leader}}","url":null}""";
        var (status, body) = (state, path) switch
        {
            ("down", _) => throw new HttpRequestException(HttpRequestError.ConnectionError),
            ("unready", "/readyz") => (503, ""),
            ("forbidding", "/v1/cluster") => (403, """{"status":403,"code":"forbidden"}"""),
            ("foreign", _) when request.Headers.Contains("Raft-Session") => (400, """{"field":"Raft-Session"}"""),
            (_, "/v1/changes") => (200, $$"""{"event":"progress","revision":{{(int)host[0]}}}""" + "\n"),
            _ => (200, $$"""{"node":"a","role":"follower","leader":{{leader}},"members":[{{members}}]}"""),
        };
        var session = new History(state is "foreign" ? 2u : 1u, 5).At(7).ToString();
        return Script.Response(
            status,
            body,
            "application/json",
            [
                ("Raft-Node", host),
                ("Raft-Leader", _leader),
                ("Raft-Session", session),
                ("ETag", "\"7\""),
                ("Raft-Version", "1"),
            ]
        );
    }

    private static async Task<string?> ReadAsync(RaftClusterClient client) =>
        (await client.GetAsync("k", cancellation: Cancellation)).Source.Node;

    private static async Task<string> ReadersAsync(RaftClusterClient client)
    {
        await ReadAsync(client);
        await (client.Connection.Survey?.Latest ?? Task.CompletedTask);
        return await NodesOfAsync(() => ReadAsync(client));
    }

    // A feed's revision is the letter of its node.
    private static Task<string> FeedersAsync(RaftClusterClient client) =>
        NodesOfAsync(async () =>
            $"{(char)(await client.Follow(new FeedQuery { WithProgress = true }).FirstAsync(Cancellation)).Revision}"
        );

    private static async Task<string> NodesOfAsync(Func<Task<string?>> call)
    {
        var nodes = new SortedSet<string?>(StringComparer.Ordinal);
        for (var count = 0; count < 200; count++)
        {
            nodes.Add(await call());
        }

        return string.Concat(nodes);
    }

    private RaftClusterClient Open(ReadFrom? from = ReadFrom.Nearest, string endpoints = "http://a") =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [.. endpoints.Split(',').Select(url => new Uri(url))],
                ReadFrom = from,
                Consistency = Consistency.Session,
                TokenProvider = _ => new("secret"),
                FirstBackoff = TimeSpan.Zero,
                LongestBackoff = TimeSpan.Zero,
                Handler = this,
                Time = _time,
            }
        );
}
