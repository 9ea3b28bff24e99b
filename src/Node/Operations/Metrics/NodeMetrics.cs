using Prometheus;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// The Prometheus metrics of one node. Hot paths keep their own labelled counter or histogram, created here once, so
/// that recording needs no lookup. Everything else is read from an <see cref="ICollector"/> at each scrape.
/// </summary>
internal sealed class NodeMetrics
{
    /// <summary>How long a scrape waits for values that must be computed first.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(2);

    private readonly CollectorRegistry _registry = Prometheus.Metrics.NewCustomRegistry();
    private readonly List<ICollector> _collectors = [new RuntimeCollector()];
    private readonly List<(MetricsWriter Writer, ICollector Collector)> _featureCollectors = [];
    private readonly MetricsWriter _writer;
    private readonly IHistogram _syncs;
    private readonly ICounter _written;

    public NodeMetrics()
    {
        // An exemplar links a measurement to a trace. Callers that have a trace pass one explicitly, so the library
        // need not look for one.
        var factory = Prometheus.Metrics.WithCustomRegistry(_registry);
        factory.ExemplarBehavior = ExemplarBehavior.NoExemplars();
        DotNetStats.Register(_registry);
        _writer = new MetricsWriter(factory, Series.All);
        _syncs = _writer.Histogram(StorageSeries.LogSyncDuration);
        _written = _writer.Counter(StorageSeries.LogWritten);
        Http = new HttpMeters(_writer);
        Reads = new ReadMeters(_writer);
        Consensus = MeasuresOf(_writer);
        _collectors.Add(Http);
    }

    /// <summary>Requests.</summary>
    public HttpMeters Http { get; }

    /// <summary>Also receives the durations of consensus; null unless a feature publishes them.</summary>
    public IConsensusObserver? Observer { get; set; }

    /// <summary>Reads at the read gate, and forwarded requests.</summary>
    public ReadMeters Reads { get; }

    public ConsensusMeasures Consensus { get; }

    /// <summary>Records a sync of the log.</summary>
    public void RecordSync(TimeSpan took, long bytes)
    {
        _syncs.Observe(took.TotalSeconds);
        _written.Inc(bytes);
        Observer?.RecordSync(took);
    }

    /// <summary>Registers collectors, which are called at each scrape.</summary>
    public void Add(params ReadOnlySpan<ICollector> collectors) => _collectors.AddRange(collectors);

    /// <summary>Adds the metrics of a feature to the page.</summary>
    /// <returns>The writer for their values.</returns>
    public MetricsWriter Define(IEnumerable<SeriesDefinition> series) => _writer.CreateSibling(series);

    /// <summary>Adds the one collector of a writer that <see cref="Define"/> returned.</summary>
    public void Add(MetricsWriter writer, ICollector collector) => _featureCollectors.Add((writer, collector));

    /// <summary>The media type of what <see cref="WriteAsync"/> writes.</summary>
    public static string ContentType(bool isOpenMetrics) =>
        isOpenMetrics
            ? PrometheusConstants.OpenMetricsContentTypeWithVersionAndEncoding
            : PrometheusConstants.TextContentTypeWithVersionAndEncoding;

    /// <summary>Collects all metrics and writes them. Calls must not overlap, because they share a writer.</summary>
    /// <param name="isOpenMetrics">
    /// Whether to write OpenMetrics, which supports exemplars, rather than Prometheus's text format.
    /// </param>
    /// <exception cref="OperationCanceledException">The call was cancelled.</exception>
    public async Task WriteAsync(Stream to, bool isOpenMetrics, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_timeLimit);

        // End removes the series that no collector has set since Begin, so that outdated labels disappear.
        _writer.Begin();
        foreach (var collector in _collectors)
        {
            await collector.CollectAsync(_writer, limit.Token);
        }

        _writer.End();
        foreach (var (writer, collector) in _featureCollectors)
        {
            writer.Begin();
            await collector.CollectAsync(writer, limit.Token);
            writer.End();
        }

        await _registry.CollectAndExportAsTextAsync(
            to,
            isOpenMetrics ? ExpositionFormat.OpenMetricsText : ExpositionFormat.PrometheusText,
            cancellation
        );
    }

    private ConsensusMeasures MeasuresOf(MetricsWriter writer)
    {
        var commits = writer.Histogram(Series.CommitDuration);
        var applies = writer.Histogram(Series.ApplyDuration);
        var snapshots = writer.Histogram(Series.SnapshotDuration);
        return new ConsensusMeasures
        {
            CommitTook = took => commits.Observe(took.TotalSeconds),
            ApplyTook = took =>
            {
                applies.Observe(took.TotalSeconds);
                Observer?.RecordApply(took);
            },
            SnapshotTook = took => snapshots.Observe(took.TotalSeconds),
            RoundTripsOf = peer =>
            {
                var trips = writer.Histogram(Series.PeerRoundTrip, peer);
                return took =>
                {
                    trips.Observe(took.TotalSeconds);
                    Observer?.RecordRoundTrip(peer, took);
                };
            },
        };
    }
}
