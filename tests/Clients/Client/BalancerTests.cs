using System.Collections.Concurrent;
using System.IO.Pipelines;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>A client whose only endpoint is a load balancer leaves a frozen node behind it.</summary>
public sealed class BalancerTests : IDisposable
{
    private const string Written = """{"revision":7,"version":1}""";
    private const string Unbound = """{"code":"malformed","field":"Raft-Hedge"}""";
    private const string Session = "Ab14aQ-r-PD_AAAAAQAAAAAAAAACAAAA";
    private const string Cluster = "bd78690fabf8f0ff-00000001";

    private readonly VirtualTime _time = new(jumps: false);
    private readonly Endpoint _endpoint = new();
    private readonly RaftClusterClient _client;

    public BalancerTests() =>
        _client = new(
            new RaftClusterOptions
            {
                Endpoints = [Script.N1],
                Handler = _endpoint,
                Time = _time,
                FollowLeader = false,
                HedgeWrites = true,
                Patience = TimeSpan.FromDays(1),
            }
        );

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _client.Dispose();
        _endpoint.Dispose();
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(1, 0)]
    [InlineData(1, 2)]
    public async Task Write_succeeds_if_any_of_its_copies_does(int rejected, int applied)
    {
        var writing = _client.PutAsync("a", new byte[1], null, Cancellation);
        await AdvanceUntilAsync(() => _endpoint.Requests.Count == 3);

        Respond(rejected, 403);
        Respond(applied, 201, Written);

        Assert.IsType<PutResult.Written>(await writing);
        var headers = _endpoint.Requests.Select(open => open.Request.Headers).ToList();
        Assert.Single(headers.SelectMany(sent => sent.GetValues("Idempotency-Key")).Distinct());
        Assert.EndsWith(
            "same-key; hedge",
            headers[1].GetValues("Idempotency-Repeat").Single(),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(403, Outcome.NotApplied)]
    [InlineData(502, Outcome.Unknown)]
    public async Task Rejected_write_is_unknown_only_if_a_copy_may_be_applied(int ofCopy, Outcome outcome)
    {
        var writing = _client.PutAsync("a", new byte[1], null, Cancellation);
        await AdvanceUntilAsync(() => _endpoint.Requests.Count == 3);

        Respond(1, ofCopy);
        await AdvanceUntilAsync(() =>
        {
            Enumerable.Range(0, _endpoint.Requests.Count).ToList().ForEach(request => Respond(request, 403));
            return writing.IsCompleted;
        });

        Assert.Equal(outcome, (await Assert.ThrowsAnyAsync<RaftClusterException>(() => writing)).Outcome);
    }

    [Fact]
    public async Task Slow_write_to_a_single_node_is_sent_once()
    {
        _endpoint.Nodes = 1;
        var writing = _client.PutAsync("a", new byte[1], null, Cancellation);
        await AdvanceUntilAsync(() => _endpoint.Probes > 6);

        Respond(0, 201, Written);

        Assert.IsType<PutResult.Written>(await writing);
        Assert.Single(_endpoint.Requests);
    }

    [Theory]
    [InlineData(400, null)]
    [InlineData(502, Cluster)]
    public async Task Write_leaves_its_cluster_only_if_no_copy_may_be_applied(int ofCopy, string? next)
    {
        var writing = _client.PutAsync("a", new byte[1], null, Cancellation);
        await AdvanceUntilAsync(() => _endpoint.Requests.Count == 3);

        _endpoint.Ready.Enqueue(Script.Response(201, Written, "application/json", []));
        Respond(0, 400, Unbound);
        Respond(1, 400, Unbound);
        Respond(2, ofCopy);
        await AdvanceUntilAsync(() => writing.IsCompleted);

        Assert.IsType<PutResult.Written>(await writing);
        var bindings = _endpoint.Requests.Select(sent =>
            sent.Request.Headers.TryGetValues("Raft-Hedge", out var values) ? values.Single() : null
        );
        Assert.Equal([Cluster, Cluster, Cluster, next], bindings.Take(4));
    }

    [Fact]
    public async Task Slow_write_through_a_balancer_is_sent_once_by_default()
    {
        var defaults = new RaftClusterOptions { Endpoints = [Script.N1] };
        using var client = new RaftClusterClient(_client.Options with { HedgeWrites = defaults.HedgeWrites });
        await AdvanceUntilAsync(() => client.Connection.Monitor.IsBalancer(Script.N1));
        var writing = client.PutAsync("a", new byte[1], null, Cancellation);
        var seconds = 0;
        await AdvanceUntilAsync(() => !_endpoint.Requests.IsEmpty && ++seconds > 4);

        Respond(0, 201, Written);

        Assert.IsType<PutResult.Written>(await writing);
        Assert.Single(_endpoint.Requests);
    }

    [Fact]
    public async Task Silent_feed_is_reopened_without_counting_as_an_outage()
    {
        await AdvanceUntilAsync(() => _client.Connection.Monitor.IsBalancer(Script.N1));
        var query = new FeedQuery
        {
            From = 1,
            WithProgress = true,
            Patience = TimeSpan.FromSeconds(1),
        };
        _endpoint.Ready.Enqueue(new() { Content = new StreamContent(new Pipe().Reader.AsStream()) });
        _endpoint.Ready.Enqueue(new() { Content = new StringContent("{\"event\":\"progress\",\"revision\":7}\n") });
        var reading = _client.Follow(query).FirstAsync(Cancellation);

        _time.Advance(TimeSpan.FromSeconds(7));

        Assert.Equal(7, (await reading).Revision);
    }

    private void Respond(int request, int status, string body = "") =>
        _endpoint
            .Requests.ElementAt(request)
            .Response.TrySetResult(Script.Response(status, body, "application/json", []));

    private Task AdvanceUntilAsync(Func<bool> holds) =>
        Eventually.HoldsAsync(
            "the client takes its next step",
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return holds();
            }
        );

    /// <summary>Passes probes to its nodes in turn, and keeps other requests open unless a response is ready.</summary>
    private sealed class Endpoint : HttpMessageHandler
    {
        private int _probes;

        public int Nodes { get; set; } = 2;

        public int Probes => Volatile.Read(ref _probes);

        public ConcurrentQueue<HttpResponseMessage> Ready { get; } = new();

        public ConcurrentQueue<(
            HttpRequestMessage Request,
            TaskCompletionSource<HttpResponseMessage> Response
        )> Requests { get; } = new();

        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            if (request.RequestUri!.AbsolutePath == "/readyz")
            {
                return Script.Response(
                    200,
                    "ok",
                    "text/plain",
                    [("Raft-Node", $"n{Interlocked.Increment(ref _probes) % Nodes}"), ("Raft-Session", Session)]
                );
            }

            var response = new TaskCompletionSource<HttpResponseMessage>();
            Requests.Enqueue((request, response));
            return Ready.TryDequeue(out var ready) ? ready : await response.Task.WaitAsync(cancellationToken);
        }
    }
}
