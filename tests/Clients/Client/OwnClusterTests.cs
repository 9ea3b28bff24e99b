using RaftCluster.Client;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Tests.Client;

/// <summary>The client's only endpoint is n1, which says that the leader is at the address of n2.</summary>
public sealed class OwnClusterTests : IDisposable
{
    private const string Body = """
        {"revision":7,"node":"n1","role":"follower","leader":{"id":"n2","url":"http://n2:8002"},
         "members":[{"id":"n2","url":"http://n2:8002"}],"items":[{"status":200,"revision":7,"version":1}]}
        """;

    private readonly Script _script = new();
    private readonly VirtualTime _time = new();
    private readonly List<string> _written = [];
    private readonly Dictionary<string, History> _clusters = new()
    {
        ["n1"] = new(1, 5),
        ["n2"] = new(1, 5),
        ["n3"] = new(3, 5),
    };

    private bool _areLinked;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private IEnumerable<(string, string?)> SentToN2 =>
        _script
            .Requests.Where(asked => asked.Host == "n2")
            .Select(asked => (asked.Target, asked.Header("Authorization")));

    public void Dispose() => _script.Dispose();

    [Theory]
    [InlineData(2, 5, false)]
    [InlineData(1, 6, false)]
    [InlineData(2, 5, true)]
    public async Task Other_cluster_at_the_leaders_address_gets_no_write_or_token(uint id, int mark, bool gathers)
    {
        _clusters["n2"] = new(id, mark);
        using var client = Open(gathers);

        await PutAsync(client, 4);

        Assert.Equal(["n1", "n1", "n1", "n1"], _written);
        Assert.Equal([("/livez", null)], SentToN2);
    }

    [Fact]
    public async Task Linked_site_that_takes_over_a_checked_address_applies_no_write()
    {
        using var client = Open();
        await PutAsync(client, 2);
        (_clusters["n2"], _areLinked) = (new(2, 5), true);

        await PutAsync(client, 1);

        Assert.Equal(["n1", "n2", "n1"], _written);
    }

    [Fact]
    public async Task Leader_of_the_same_cluster_is_checked_once()
    {
        using var client = Open();

        await PutAsync(client, 3);

        Assert.Equal([("/livez", null), ("/v1/kv/a", "Bearer secret"), ("/v1/kv/a", "Bearer secret")], SentToN2);
    }

    [Theory]
    [InlineData(false, "n2")]
    [InlineData(true, "n1")]
    public async Task Idle_client_asks_its_endpoint_for_the_cluster_again(bool hasMoved, string last)
    {
        using var client = Open();
        await PutAsync(client, 2);
        _clusters["n1"] = _clusters[hasMoved ? "n3" : "n1"];
        _time.Advance(TimeSpan.FromMinutes(1));

        await PutAsync(client, 2);

        Assert.Equal(["n1", "n2", last, last], _written);
    }

    [Fact]
    public async Task Concurrent_calls_share_one_check_of_their_endpoint()
    {
        using var client = Open();
        await PutAsync(client, 2);
        _time.Advance(TimeSpan.FromMinutes(1));
        var check = new TaskCompletionSource<HttpResponseMessage>();
        using var stop = new CancellationTokenSource();
        _ = _script.Then(_ => check.Task);
        _script.Requests.Clear();

        var first = client.PutAsync("a", new byte[1], null, stop.Token);
        var second = PutAsync(client, 1);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);
        check.SetResult(Respond(_script.Requests[0], "n1"));
        await second;

        Assert.Equal("/livez", Assert.Single(_script.Requests, asked => asked.Host == "n1").Target);
    }

    [Fact]
    public async Task Endpoint_that_leads_is_not_left()
    {
        using var client = Open(nameOfEndpoint: "n2");

        await client.GetStatusAsync(Cancellation);
        await PutAsync(client, 3);

        Assert.Empty(SentToN2);
    }

    [Theory]
    [InlineData(false, "n1")]
    [InlineData(true, "n2")]
    public async Task New_cluster_at_a_checked_address_counts_if_the_endpoint_has_it(bool isRestored, string last)
    {
        using var client = Open();
        await PutAsync(client, 2);
        _clusters["n2"] = _clusters[isRestored ? "n1" : "n2"] = new(2, 2);

        await PutAsync(client, 2);

        Assert.Equal(["n1", "n2", "n1", last], _written);
    }

    [Fact]
    public async Task Calls_for_one_member_check_its_address_too()
    {
        _clusters["n2"] = new(2, 5);
        using var client = Open();
        var member = (await client.Members.ListAsync(Cancellation)).Members[0].Url!;

        var status = await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.GetNodeStatusAsync(member, TimeSpan.FromHours(1), Cancellation)
        );
        await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.BackUpAsync(member, Stream.Null, cancellation: Cancellation)
        );

        Assert.Contains("another cluster, 0000000000000002", status.Message, StringComparison.Ordinal);
        Assert.Equal([("/livez", null)], SentToN2.Distinct());
    }

    [Fact]
    public async Task Status_of_an_unrelated_node_teaches_the_client_nothing()
    {
        using var client = Open();

        await client.GetNodeStatusAsync(Script.N3, TimeSpan.FromHours(1), Cancellation);

        Assert.Equal((null, null), (client.Leader, client.SessionToken));
    }

    private static async Task PutAsync(RaftClusterClient client, int count)
    {
        for (var at = 0; at < count; at++)
        {
            await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);
        }
    }

    private RaftClusterClient Open(bool gathers = false, string nameOfEndpoint = "n1") =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [Script.N1],
                Handler = _script.Afterwards(_ => Task.FromResult(Respond(_script.Requests[^1], nameOfEndpoint))),
                Time = _time,
                GatherWrites = gathers,
                TokenProvider = _ => new("secret"),
            }
        );

    private HttpResponseMessage Respond(Script.Asked asked, string nameOfEndpoint)
    {
        var cluster = _clusters[asked.Host];
        (string, string)[] headers =
        [
            ("Raft-Session", cluster.At(7).ToString()),
            ("Raft-Leader", "n2"),
            ("Raft-Node", asked.Host == "n1" ? nameOfEndpoint : asked.Host),
        ];
        if (
            _areLinked
            && asked.Header("RaftCluster-Incarnation") is { } meant
            && meant != $"{cluster.ClusterId:x16}-{cluster.Epoch:x8}"
        )
        {
            return Script.Response(
                400,
                """{"code":"malformed","field":"RaftCluster-Incarnation"}""",
                "application/json",
                []
            );
        }

        if (!_areLinked && SessionToken.TryParse(asked.Header("Raft-Session"), out var sent) && sent.History != cluster)
        {
            return Script.Response(400, """{"code":"malformed","field":"Raft-Session"}""", "application/json", headers);
        }

        if (asked.Method != "GET")
        {
            _written.Add(asked.Host);
        }

        return Script.Response(200, Body, "application/json", headers);
    }
}
