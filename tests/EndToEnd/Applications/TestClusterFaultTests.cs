using System.Diagnostics;
using System.Net;
using RaftCluster.Testing;

namespace RaftCluster.Tests.EndToEnd.Applications;

/// <summary>The faults of the testing package, on nodes that require tokens.</summary>
[Long]
public sealed class TestClusterFaultTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory, InlineData(true), InlineData(false)]
    public async Task Paused_or_isolated_leader_is_replaced_and_catches_up(bool pauses)
    {
        await using var cluster = await StartAsync(3, networkFaults: !pauses);
        var old = await cluster.GetLeaderAsync(Cancellation);

        await (pauses ? old.PauseAsync() : old.IsolateAsync(Cancellation));
        var next = await cluster.GetLeaderAsync(Cancellation);
        await SucceedsAsync(cluster, next, HttpMethod.Put);
        await old.HealAsync(Cancellation);

        Assert.NotSame(old, next);
        await SucceedsAsync(cluster, old, HttpMethod.Get);
    }

    [Fact]
    public async Task Isolated_follower_neither_learns_nor_forwards_writes()
    {
        await using var cluster = await StartAsync(3, networkFaults: true);
        var leader = await cluster.GetLeaderAsync(Cancellation);
        var follower = cluster.Nodes.First(node => node != leader);

        await follower.IsolateAsync(Cancellation);
        Assert.InRange((int)await SendAsync(follower, HttpMethod.Put, cluster.AdminToken), 503, 504);
        await SucceedsAsync(cluster, leader, HttpMethod.Put);
        await follower.RestartAsync(Cancellation);
        Assert.InRange((int)await SendAsync(follower, HttpMethod.Put, cluster.AdminToken), 503, 504);
        Assert.Equal(HttpStatusCode.NotFound, await SendAsync(follower, HttpMethod.Get, cluster.AdminToken));

        await follower.HealAsync(Cancellation);
        await SucceedsAsync(cluster, follower, HttpMethod.Get);
    }

    [Fact]
    public async Task Commit_waits_for_a_slow_node_in_both_directions()
    {
        await using var cluster = await StartAsync(2, networkFaults: true);
        var (leader, delay) = (await cluster.GetLeaderAsync(Cancellation), TimeSpan.FromMilliseconds(100));
        await SucceedsAsync(cluster, leader, HttpMethod.Put);

        leader.Slow(delay);
        var watch = Stopwatch.StartNew();
        await SucceedsAsync(cluster, leader, HttpMethod.Put);

        // A busy machine only adds to this lower bound.
        Assert.InRange(watch.Elapsed, 2 * delay, TimeSpan.MaxValue);
    }

    [Fact]
    public async Task Missing_token_proxies_and_majority_are_each_rejected()
    {
        await using var cluster = await StartAsync(1, networkFaults: false);
        var node = cluster.Nodes[0];

        Assert.Equal(HttpStatusCode.Unauthorized, await SendAsync(node, HttpMethod.Put, token: null));
        Assert.EndsWith($";Token={cluster.AdminToken}", cluster.ConnectionString, StringComparison.Ordinal);
        await Assert.ThrowsAsync<InvalidOperationException>(() => node.IsolateAsync(Cancellation));
        await node.PauseAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(() => cluster.GetLeaderAsync(Cancellation));
        await node.RestartAsync(Cancellation);
        Assert.Same(node, await cluster.GetLeaderAsync(Cancellation));
    }

    private static Task<TestCluster> StartAsync(int nodes, bool networkFaults) =>
        TestCluster.StartAsync(
            nodes,
            new()
            {
                FirstPort = FreePorts.FindRow(2 * nodes),
                Timeout = Eventually.Limit,
                NetworkFaults = networkFaults,
                RequireTokens = true,
            },
            Cancellation
        );

    private static Task SucceedsAsync(TestCluster cluster, TestClusterNode node, HttpMethod method) =>
        Eventually.HoldsAsync(
            $"{method} succeeds at {node}",
            async () =>
                await SendAsync(node, method, cluster.AdminToken) is HttpStatusCode.OK or HttpStatusCode.Created,
            () => node.Log
        );

    /// <summary>Writes a row through a node, or reads the node's own replica of it.</summary>
    private static async Task<HttpStatusCode> SendAsync(TestClusterNode node, HttpMethod method, string? token)
    {
        using var http = new HttpClient();
        var target = method == HttpMethod.Get ? "/v1/kv/row?consistency=local" : "/v1/kv/row?wait=2s";
        using var request = new HttpRequestMessage(method, new Uri(node.Endpoint, target));
        request.Headers.Authorization = token is null ? null : new("Bearer", token);
        using var response = await http.SendAsync(request, Cancellation);
        return response.StatusCode;
    }
}
