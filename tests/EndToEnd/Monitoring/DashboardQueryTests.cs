using RaftCluster.Tests.Deploy;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Monitoring;

/// <summary>
/// Every query of every dashboard, asked of a real Prometheus about a real cluster that does a bit of everything.
/// </summary>
[Long]
public sealed class DashboardQueryTests : PrometheusTests
{
    /// <summary>What shows nothing in this cluster, each with why.</summary>
    private static readonly Dictionary<string, string> _empty = new(StringComparer.Ordinal)
    {
        ["mark Alerts"] = "no alert fires",
        ["Alerts"] = "no alert fires",
        ["Firing now"] = "no alert fires",
        ["mark Leader changes"] = "nobody else came to lead within the last seconds",
        ["Transfers in progress"] = "no snapshot is on its way",
        ["Snapshot transfers in progress"] = "no snapshot is on its way",
        ["Lag behind other sites"] = "no other site is known",
        ["Revisions that other sites lack"] = "no other site is known",
        ["Suspended links and standby sites"] = "no other site is known",
        ["Time behind"] = "there is no subscription",
        ["Revisions behind"] = "there is no subscription",
        ["Attempts"] = "there is no subscription",
        ["Failing for"] = "there is no subscription",
        ["Dead letters"] = "there is no subscription",
        ["History held back from compaction"] = "there is no subscription",
        ["Uploaded writes"] = "no device uploads",
        ["Certificates: time left"] = "the nodes have no certificates",
        ["Rejections and failed tasks"] = "it shows only rates above zero, and no limit is reached",
    };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private readonly Lazy<DirectoryInfo> _backups = new(() => Directory.CreateTempSubdirectory("raft-backups-"));

    // Write amplification needs a flush between two scrapes, and each snapshot is one.
    private protected override string[] Options =>
        [
            "--backup-folder",
            _backups.Value.FullName,
            "--archive-every",
            "1s",
            "--scrub-interval",
            "1s",
            "--snapshot-interval",
            "1s",
        ];

    [Fact]
    public async Task Each_has_a_result_or_a_reason_for_none()
    {
        await using var prometheus = await PrometheusServer.StartAsync(Cluster.Authorities);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var working = WorkAsync(stop.Token);
        try
        {
            // Each metric of the work, and the windows that are asked for, need some scrapes.
            var without = new List<DashboardQuery>();
            await Eventually.HoldsAsync(
                "every query has a result, but for those that can't",
                async () =>
                {
                    without = [];
                    foreach (var query in Dashboards.Queries())
                    {
                        if (
                            await prometheus.QueryAsync(query.In("15s")) is not { Count: > 0 }
                            && !_empty.ContainsKey(query.Panel)
                        )
                        {
                            without.Add(query);
                        }
                    }

                    return without.Count == 0;
                },
                () => "without: " + string.Join("; ", without)
            );
        }
        finally
        {
            await stop.CancelAsync();
            await working;
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{Dashboards.Queries().Count()} queries");
    }

    private protected override async ValueTask EndClusterAsync(TestCluster cluster, bool failed)
    {
        // The nodes write to the archive until they stop.
        await base.EndClusterAsync(cluster, failed);
        _backups.Value.Delete(recursive: true);
    }

    /// <summary>
    /// Writes, reads at every level from every node, and follows; leaves a lease and a lock; misses and is refused.
    /// </summary>
    private async Task WorkAsync(CancellationToken stop)
    {
        var clients = Cluster.Nodes.Select(node => node.Client).ToList();

        // The flushed bytes are counted in steps of a MiB, so the values are large and hard to compress.
        var bytes = new byte[6_000];
        new Random(1).NextBytes(bytes);
        var value = Convert.ToBase64String(bytes);
        for (var at = 0; !stop.IsCancellationRequested; at++)
        {
            var client = clients[at % clients.Count];
            // Many in flight at once make few entries; one after the other they reach the first that all tell their
            // hash of.
            await client.PutAsync($"k{at % 100}", value, ("Idempotency-Key", $"key{at}"));
            foreach (var level in new[] { "linearizable", "session", "bounded", "local" })
            {
                await client.SendAsync(
                    HttpMethod.Get,
                    $"/v1/kv/k{at % 100}?consistency={level}{(level == "bounded" ? "&max-staleness=10s" : "")}",
                    body: null
                );
            }

            if (at % 50 == 0)
            {
                await client.SendAsync(HttpMethod.Put, "/v1/kv/leased?ttl=1h", "x");
                await client.SendAsync(HttpMethod.Put, $"/v1/locks/l{at}?ttl=1h&owner=me", body: null);
                await client.SendAsync(
                    HttpMethod.Get,
                    "/v1/changes?from=1&wait=10ms",
                    body: null,
                    ("Accept", "application/json")
                );
                await client.SendAsync(HttpMethod.Get, "/v1/kv/none", body: null);
                await client.SendAsync(HttpMethod.Post, "/v3/kv/range", """{"key":"YQ=="}""");
                await client.SendAsync(HttpMethod.Post, "/v3/kv/put", "{}");
                await client.SendAsync(HttpMethod.Post, "/v3/lease/keepalive", """{"ID":"1"}""");
            }
        }
    }
}
