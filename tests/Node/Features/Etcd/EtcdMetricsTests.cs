using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Operations.Metrics;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>What a node tells of its etcd clients.</summary>
public sealed class EtcdMetricsTests
{
    [Fact]
    public async Task Calls_are_counted_by_method_and_status_and_streams_while_they_last()
    {
        await using var node = await TestNode.LeaderAsync();
        await CallAsync(node);
        Assert.Equal(
            StatusCode.InvalidArgument,
            (await new EtcdClient(node).FailAsync("KV/Put", new PutRequest())).Code
        );
        _ = await node.SendAsync("POST", "/v3/kv/nothing", "{}");
        var stream = await new EtcdClient(node).OpenAsync("Watch/Watch");
        for (var at = 0; at < 3; at++)
        {
            await stream.SendAsync(
                new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("a") } }
            );
            _ = await stream.ReadAsync<WatchResponse>();
        }

        var scrape = await Scrape.OfAsync(node);
        Assert.Equal(
            (1, 1, 1, 1),
            (
                scrape["raftcluster_etcd_requests_total{method=\"KV/Put\",code=\"OK\"}"],
                scrape["raftcluster_etcd_requests_total{method=\"KV/Put\",code=\"InvalidArgument\"}"],
                scrape["raftcluster_etcd_requests_total{method=\"Lease/LeaseKeepAlive\",code=\"OK\"}"],
                scrape["raftcluster_etcd_requests_total{method=\"other\",code=\"NotFound\"}"]
            )
        );
        Assert.Equal(2, scrape["raftcluster_etcd_request_duration_seconds_count{method=\"KV/Put\"}"]);
        Assert.Equal(
            (1, 3),
            (scrape["raftcluster_etcd_streams{method=\"Watch/Watch\"}"], scrape["raftcluster_etcd_watches"])
        );
        // The HTTP API's figures are its own.
        Assert.DoesNotContain(
            scrape.Series,
            series =>
                series.StartsWith("raftcluster_http_requests_total", StringComparison.Ordinal)
                && series.Contains("other", StringComparison.Ordinal)
        );

        await stream.DisposeAsync();
        await Eventually.HoldsAsync(
            "nobody watches",
            async () => (await Scrape.OfAsync(node))["raftcluster_etcd_watches"] == 0
        );
    }

    [Fact]
    public async Task An_option_adds_the_series_of_the_alerts_and_dashboard_of_etcd()
    {
        await using var plain = await TestNode.LeaderAsync();
        Assert.DoesNotContain(
            (await Scrape.OfAsync(plain)).Series,
            series => series.StartsWith("etcd_", StringComparison.Ordinal)
        );

        await using var node = await TestNode.LeaderAsync(
            options => options with { EtcdMetrics = true },
            new Platform.Space.TestVolume(100L << 30, 50L << 30)
        );
        await CallAsync(node);
        _ = await new EtcdClient(node).FailAsync("KV/Put", new PutRequest());
        node.Diagnosis.Metrics.RecordSync(TimeSpan.FromMilliseconds(3), 1);
        node.Diagnosis.Metrics.Consensus.RoundTripsOf!("n2")(TimeSpan.FromMilliseconds(1));

        const string Put = "grpc_type=\"unary\",grpc_service=\"etcdserverpb.KV\",grpc_method=\"Put\"";
        const string Renew =
            "grpc_type=\"bidi_stream\",grpc_service=\"etcdserverpb.Lease\",grpc_method=\"LeaseKeepAlive\"";
        var scrape = await Scrape.OfAsync(node);
        Assert.Equal((1, 1), (scrape["etcd_server_has_leader"], scrape["etcd_debugging_mvcc_keys_total"]));
        Assert.Equal(
            (2, 1),
            (scrape[$"grpc_server_started_total{{{Put}}}"], scrape[$"grpc_server_started_total{{{Renew}}}"])
        );
        Assert.Equal(1, scrape[$"grpc_server_handled_total{{{Put},grpc_code=\"InvalidArgument\"}}"]);
        Assert.Equal(
            (0, 1),
            (
                scrape["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.002\"}"],
                scrape["etcd_disk_wal_fsync_duration_seconds_bucket{le=\"0.004\"}"]
            )
        );
        Assert.Equal(
            1,
            scrape[
                $"etcd_network_peer_round_trip_time_seconds_count{{To=\"{RaftCluster.Node.Features.Etcd.EtcdHeaders.IdOf("n2"):x}\"}}"
            ]
        );
        Assert.InRange(scrape["etcd_server_quota_backend_bytes"] ?? 0, 40L << 30, 50L << 30);
        Assert.All(
            [
                "process_resident_memory_bytes",
                "etcd_network_client_grpc_sent_bytes_total",
                "etcd_network_client_grpc_received_bytes_total",
            ],
            name => Assert.True(scrape[name] > 0, name)
        );

        node.Consensus.LoseLeader();
        Assert.Equal(0, (await Scrape.OfAsync(node))["etcd_server_has_leader"]);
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
