using Microsoft.Extensions.Diagnostics.HealthChecks;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>Nodes that take a request and never answer hide no node that serves.</summary>
public sealed class SilentNodeTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(true, HealthStatus.Healthy)]
    [InlineData(false, HealthStatus.Degraded)]
    public async Task Health_check_finds_the_one_node_that_answers(bool hasMajority, HealthStatus status)
    {
        using var nodes = new OnlyThirdAnswers(hasMajority);
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [Script.N1, Script.N2, Script.N3], Handler = nodes }
        );
        var check = new RaftClusterHealthCheck(client);
        var context = new HealthCheckContext { Registration = new("raft", check, null, null, TimeSpan.FromSeconds(2)) };

        Assert.Equal(status, (await check.CheckHealthAsync(context, Cancellation)).Status);
    }

    [Theory]
    [InlineData(-10_000L)]
    [InlineData(long.MaxValue)]
    public async Task Call_without_a_time_limit_goes_on_to_the_next_node(long ticks)
    {
        var time = new VirtualTime();
        using var script = new Script();
        using var client = script
            .FallSilent(time, TimeSpan.FromSeconds(10))
            .Problem(404, "absent", "not-applied", retryable: false)
            .Client(time, Script.N1, Script.N2);

        var found = await client.GetAsync("a", new() { Patience = TimeSpan.FromTicks(ticks) }, Cancellation);

        Assert.Null(found.Row);
        Assert.Equal(["n1", "n2"], script.Hosts);
    }

    private sealed class OnlyThirdAnswers(bool hasMajority) : HttpMessageHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            var isLocal = request.Headers.TryGetValues("Raft-Consistency", out var level) && level.Single() == "local";
            if (request.RequestUri!.Host != "n3" || !(isLocal || hasMajority))
            {
                await Task.Delay(Timeout.InfiniteTimeSpan, cancellationToken);
            }

            return Script.Response(404, """{"code":"absent"}""", "application/problem+json", []);
        }
    }
}
