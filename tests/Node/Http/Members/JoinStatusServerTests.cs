using System.Net;
using System.Text.Json;
using RaftCluster.Node.Host;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Http.Members;

/// <summary>What a supervisor and clients hear from a node that waits to join.</summary>
public sealed class JoinStatusServerTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Joining_node_lives_is_not_ready_and_sends_clients_elsewhere(bool isReplica)
    {
        var self = TestNode.Members(1)[0];
        var options = new NodeOptions
        {
            Node = "n4",
            Data = "unused",
            Http = self.Url,
            Peer = self.Peer,
            Members = [],
            ClusterId = 1,
            Replica = isReplica,
        };
        using var waiting = new JoinStatusServer(options, TimeProvider.System);
        using var http = new HttpClient { BaseAddress = self.Url };

        await waiting.SetReasonAsync("n1 did not answer");
        await waiting.SetReasonAsync("nobody leads");

        Assert.Equal("ok\n", await http.GetStringAsync("/livez", TestContext.Current.CancellationToken));
        using var ready = await http.GetAsync("/readyz", TestContext.Current.CancellationToken);
        Assert.Equal(HttpStatusCode.ServiceUnavailable, ready.StatusCode);
        Assert.Contains(
            "waiting to join the cluster: nobody leads",
            await ready.Content.ReadAsStringAsync(TestContext.Current.CancellationToken),
            StringComparison.Ordinal
        );
        var metrics = await TestNode.SendAsync(http, "GET", "/metrics", null, []);
        Assert.Equal(isReplica ? 200 : 503, metrics.Status);
        Assert.Equal(isReplica, metrics.Text == "raftcluster_is_replica 1\nraftcluster_has_leader 0\n");
        using var row = await http.GetAsync("/v1/kv/a", TestContext.Current.CancellationToken);
        using var problem = JsonDocument.Parse(
            await row.Content.ReadAsStringAsync(TestContext.Current.CancellationToken)
        );
        Assert.Equal(
            ("not-applied", true),
            (
                problem.RootElement.GetProperty("outcome").GetString(),
                problem.RootElement.GetProperty("retryable").GetBoolean()
            )
        );
    }
}
