using System.Globalization;
using System.Text;
using System.Text.RegularExpressions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Host;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.Node.Platform.Space;

namespace RaftCluster.Tests.Node.Operations.Metrics;

/// <summary>
/// The file that names every metric: what it names is told, and nothing else; by Prometheus's conventions; in bounded
/// number.
/// </summary>
public sealed partial class SeriesTests
{
    /// <summary>What one node may come to, with sixteen members and every route, method and status seen.</summary>
    private const int MostSeries = 4062;

    /// <summary>What the most subscriptions add to that on the leader.</summary>
    private const int OfSubscriptions = 9 * 256;

    [Fact]
    public async Task A_node_tells_what_the_file_names_and_nothing_else()
    {
        await using var node = await BusyNodeAsync();
        var scrape = await Scrape.OfAsync(node);

        Assert.Equal(
            NodeFeatures
                .AllSeries.Select(series => (series.Name, Kind: KindOf(series), series.Help))
                .Concat(
                    Series.LibrarySeries.Select(series => (series.Name, Kind: scrape.Types[series.Name], series.Help))
                )
                .Order(),
            scrape.Types.Select(type => (Name: type.Key, Kind: type.Value, Help: scrape.Help[type.Key])).Order()
        );
    }

    [Fact]
    public void Names_and_units_are_as_Prometheus_has_them()
    {
        Assert.All(
            NodeFeatures.AllSeries,
            series =>
            {
                Assert.Matches(Name(), series.Name);
                Assert.Equal(
                    series.Kind == SeriesKind.Counter,
                    series.Name.EndsWith("_total", StringComparison.Ordinal)
                );
                Assert.DoesNotMatch(WrongUnit(), series.Name);
                Assert.Matches(Sentence(), series.Help);
                Assert.All(series.Labels, label => Assert.Matches(Label(), label));
                Assert.Equal(
                    series.Labels.Length == 0,
                    series.MaxLabelSets == 1 && !series.Name.EndsWith("_info", StringComparison.Ordinal)
                );
            }
        );
        Assert.All(
            NodeFeatures.AllSeries.Where(series => series.Kind == SeriesKind.Histogram),
            series =>
            {
                Assert.EndsWith("_seconds", series.Name, StringComparison.Ordinal);
                Assert.InRange(series.Buckets.Length, 5, 12);
                Assert.Equal(series.Buckets.Order(), series.Buckets);
            }
        );
        Assert.Distinct(NodeFeatures.AllSeries.Select(series => series.Name));
    }

    [Fact]
    public async Task There_are_no_more_of_them_than_the_file_says_whatever_clients_ask()
    {
        var most = NodeFeatures.AllSeries.Sum(MaxSeries);
        Assert.True(most <= MostSeries + OfSubscriptions, $"{most} series");

        await using var node = await BusyNodeAsync();
        for (var at = 0; at < 50; at++)
        {
            await node.GetAsync($"/nowhere/{at}");
            await node.GetAsync($"/v1/kv/key{at}");
            await node.GetAsync($"/v1/tables/table{at}/rows/{at}");
            await node.SendAsync($"VERB{at}", "/v1/kv/a");
            await node.SendAsync("GET", "/v1/kv/a", null, $"Raft-Consistency: level{at}");
        }

        var scrape = await Scrape.OfAsync(node);
        Assert.All(NodeFeatures.AllSeries, series => Assert.InRange(scrape.Count(series.Name), 1, MaxSeries(series)));
        Assert.InRange(scrape.Series.Count, 200, 1000);

        // The three extra series of a histogram are the bucket +Inf, the sum and the count.
        static int MaxSeries(SeriesDefinition series) =>
            series.MaxLabelSets * (series.Kind == SeriesKind.Histogram ? series.Buckets.Length + 3 : 1);
    }

    [Fact]
    public async Task Metrics_of_a_node_pass_the_check_of_Prometheus()
    {
        Assert.SkipUnless(PrometheusTools.Has("promtool"), "needs promtool, of Debian's package prometheus");
        await using var node = await BusyNodeAsync();
        var text = (await node.GetAsync("/metrics")).Text;

        Assert.Equal((0, ""), await PrometheusTools.RunAsync("promtool", ["check", "metrics"], input: text));
    }

    [Fact]
    public void The_page_lists_them_all()
    {
        var page = Path.Combine(Repository.Root, "docs/reference/metrics.md");
        var text = new StringBuilder();
        foreach (var series in NodeFeatures.AllSeries)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"| `{series.Name}` | {KindOf(series)} | {string.Join(", ", series.Labels.Select(label => $"`{label}`"))} | {series.Help} |\n"
            );
        }

        foreach (var (name, help) in Series.LibrarySeries)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"| `{name}` | {(name.EndsWith("_total", StringComparison.Ordinal) ? "counter" : "gauge")} | {(name.StartsWith("dotnet_coll", StringComparison.Ordinal) ? "`generation`" : "")} | {help} |\n"
            );
        }

        var written = File.ReadAllText(page);
        var (begin, end) = (
            written.IndexOf("| `", StringComparison.Ordinal),
            written.LastIndexOf("|\n", StringComparison.Ordinal) + 2
        );
        if (Environment.GetEnvironmentVariable("RAFT_REWRITE_GOLDEN") == "1")
        {
            File.WriteAllText(page, written = written[..begin] + text + written[end..]);
            end = begin + text.Length;
        }

        Assert.Equal(text.ToString(), written[begin..end]);
    }

    private static string KindOf(SeriesDefinition series) => series.Kind.ToString().ToLowerInvariant();

    /// <summary>A node on which everything that is measured has happened.</summary>
    private static async Task<TestNode> BusyNodeAsync()
    {
        var volume = new TestVolume(1L << 40, 1L << 39);
        var node = await TestNode.LeaderAsync(
            options => options with { BackupFolder = "unused", Security = TestCertificates.Of("n1") },
            volume
        );
        node.Backups.Report = new BackupReport(
            "backups",
            ArchivedFile.Parse("backups/c-n1-e1-20260102T030405000Z-r7.raftbackup", "history", 10),
            DateTimeOffset.UnixEpoch,
            Error: null
        )
        {
            Segments = new SegmentReport(TimeSpan.FromSeconds(1), TimeProvider.System, CaughtUpAt: 0),
        };
        node.Consensus.Figures = new()
        {
            Lags = [new("n2", 5, 100, TimeSpan.FromSeconds(1))],
            VotersInContact = 1,
            StateCheckIndex = 1024,
            StateCheckHash = 77,
        };
        node.Consensus.Shown = status =>
            status with
            {
                Members = status.Members.Add(
                    new MemberStatus(
                        new ConfiguredMember(
                            TestNode.Members(1)[0] with
                            {
                                Id = "n2",
                            },
                            MemberRole.Voter,
                            Promotion.Auto
                        ),
                        5,
                        TimeSpan.FromSeconds(1),
                        new SnapshotProgress(5, 10, 20)
                    )
                ),
            };
        node.Diagnosis.Metrics.Consensus.RoundTripsOf!("n2")(TimeSpan.FromMilliseconds(1));
        await node.PutAsync("a", "1", "Idempotency-Key: k");
        await node.PutAsync("b?ttl=30s", "1");
        await node.SendAsync("PUT", "/v1/subscriptions/jobs", """{"prefix":"jobs/"}""");
        await node.GetAsync("/v1/subscriptions/jobs");
        // A link that waits for ever: it leads here.
        await node.SendAsync(
            "PUT",
            "/v1/sites/us",
            $$"""{"urls":["{{node.Self.Url.GetLeftPart(UriPartial.Authority)}}"]}"""
        );
        foreach (var series in new[] { "raftcluster_site_waiting{", "\nraftcluster_site_tombstones " })
        {
            await Eventually.HoldsAsync(
                series,
                async () => (await node.GetAsync("/metrics")).Text.Contains(series, StringComparison.Ordinal)
            );
        }

        foreach (var level in new[] { "linearizable", "session", "bounded&max-staleness=10s", "local" })
        {
            await node.GetAsync($"/v1/kv/a?consistency={level}");
        }

        await EtcdMetricsTests.CallAsync(node);
        return node;
    }

    [GeneratedRegex("^raftcluster_[a-z][a-z0-9_]*[a-z0-9]$")]
    private static partial Regex Name();

    [GeneratedRegex(
        "_(ms|millis|milliseconds|micros|minutes|hours|kb|mb|gb|kib|mib|gauge|counter|histogram|summary)(_|$)"
    )]
    private static partial Regex WrongUnit();

    [GeneratedRegex(@"^[A-Z1][^\n|]{10,}\.$")]
    private static partial Regex Sentence();

    [GeneratedRegex("^(?!le$|quantile$|instance$|job$)[a-z][a-z_]*$")]
    private static partial Regex Label();
}
