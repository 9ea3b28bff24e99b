using System.Collections.Concurrent;
using RaftCluster.Node;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Etcd;

namespace RaftCluster.Tests.EndToEnd.Proxies;

/// <summary>A rolling restart behind the manual's proxies, with clients that never retry.</summary>
[Long]
public sealed class ProxyRestartTests
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("nginx")]
    [InlineData("haproxy")]
    public async Task Rolling_restart_fails_no_request_and_repeats_none(string name)
    {
        Tool.Require($"/usr/sbin/{name}", $"{name}, as .ci/etcd installs it");
        await using var cluster = await TestCluster.StartAsync(3, "--shutdown-delay", "5s");
        await cluster.ReadyAsync();
        using var proxy = new Proxy(name, cluster);
        using var http = new HttpClient(proxy.NewHandler()) { BaseAddress = proxy.Url };
        await proxy.ReadyAsync(http);
        var statuses = new ConcurrentQueue<int>();

        var restarting = RestartEachAsync(cluster);
        await Task.WhenAll([restarting, .. Enumerable.Range(0, 3).Select(WriteAsync)]);

        // A put that is applied twice finds its row, and gets 200.
        Assert.Equal([201], statuses.Distinct());

        async Task WriteAsync(int writer)
        {
            for (var row = 0; !restarting.IsCompleted; row++)
            {
                using var value = new StringContent("v");
                using var response = await http.PutAsync(
                    new Uri($"/v1/kv/{writer}-{row}?wait=1m", UriKind.Relative),
                    value,
                    Stop
                );
                statuses.Enqueue((int)response.StatusCode);
            }
        }
    }

    private static async Task RestartEachAsync(TestCluster cluster)
    {
        foreach (var node in cluster.Nodes)
        {
            Assert.Equal(ExitCode.Ok, await node.StopAsync());
            node.Start();
            await cluster.ReadyAsync();
        }
    }
}
