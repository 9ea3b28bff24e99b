using Google.Protobuf;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Etcd;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Metrics;

/// <summary>What a node tells of its etcd clients.</summary>
public sealed class EtcdMetricsTests
{
    [Fact]
    public async Task Calls_are_counted_by_method_and_status_and_streams_while_they_last()
    {
        await using var node = await TestNode.LeaderAsync();
        await CallAsync(node);
        Assert.Equal(StatusCode.InvalidArgument, (await new EtcdClient(node).FailAsync("KV/Put", new PutRequest())).Code);
        _ = await node.SendAsync("POST", "/v3/kv/nothing", "{}");
        var stream = await new EtcdClient(node).OpenAsync("Watch/Watch");
        for (var at = 0; at < 3; at++)
        {
            await stream.SendAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("a") } });
            _ = await stream.ReadAsync<WatchResponse>();
        }

        var scrape = await Scrape.OfAsync(node);
        Assert.Equal((1, 1, 1, 1), (
            scrape["raftcluster_etcd_requests_total{method=\"KV/Put\",code=\"OK\"}"], scrape["raftcluster_etcd_requests_total{method=\"KV/Put\",code=\"InvalidArgument\"}"],
            scrape["raftcluster_etcd_requests_total{method=\"Lease/LeaseKeepAlive\",code=\"OK\"}"], scrape["raftcluster_etcd_requests_total{method=\"other\",code=\"NotFound\"}"]));
        Assert.Equal(2, scrape["raftcluster_etcd_request_duration_seconds_count{method=\"KV/Put\"}"]);
        Assert.Equal((1, 3), (scrape["raftcluster_etcd_streams{method=\"Watch/Watch\"}"], scrape["raftcluster_etcd_watches"]));
        // The HTTP API's figures are its own.
        Assert.DoesNotContain(scrape.Series, series => series.StartsWith("raftcluster_http_requests_total", StringComparison.Ordinal) && series.Contains("other", StringComparison.Ordinal));

        await stream.DisposeAsync();
        await Eventually.HoldsAsync("nobody watches", TimeSpan.FromMinutes(1), async () => (await Scrape.OfAsync(node))["raftcluster_etcd_watches"] == 0);
    }

    /// <summary>Asks one thing of each kind.</summary>
    internal static async Task CallAsync(TestNode node)
    {
        var client = new EtcdClient(node);
        await client.CallAsync<PutResponse>("KV/Put", new PutRequest { Key = ByteString.CopyFromUtf8("etcd") });
        await using var stream = await client.OpenAsync("Lease/LeaseKeepAlive");
        stream.EndSending();
        Assert.Equal(EtcdStatus.Ok, await stream.EndAsync());
    }
}
