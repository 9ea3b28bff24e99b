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
    private readonly List<(Sheet Sheet, ICollector Collector)> _featureCollectors = [];
    private readonly Sheet _sheet;
    private readonly IHistogram _syncs;
    private readonly ICounter _written;

    public NodeMetrics()
    {
        // Callers that have a trace pass an exemplar explicitly, so the library need not look for one.
        var factory = Prometheus.Metrics.WithCustomRegistry(_registry);
        factory.ExemplarBehavior = ExemplarBehavior.NoExemplars();
        DotNetStats.Register(_registry);
        _sheet = new Sheet(factory, Series.All);
        _syncs = _sheet.Histogram(Series.LogSyncDuration);
        _written = _sheet.Counter(Series.LogWritten);
        Http = new HttpMeters(_sheet);
        Reads = new ReadMeters(_sheet);
        Consensus = MeasuresOf(_sheet);
        _collectors.Add(Http);
    }

    /// <summary>Requests.</summary>
    public HttpMeters Http { get; }

    /// <summary>Also receives the durations of consensus; null unless a feature publishes them.</summary>
    public IConsensusObserver? Observer { get; set; }

    /// <summary>Reads at the read gate, and forwarded requests.</summary>
    public ReadMeters Reads { get; }

    /// <summary>The measurements of the consensus layer.</summary>
    public ConsensusMeasures Consensus { get; }

    /// <summary>Records a sync of the log.</summary>
    /// <param name="took">How long it took.</param>
    /// <param name="bytes">How many bytes were synced.</param>
    public void Synced(TimeSpan took, long bytes)
    {
        _syncs.Observe(took.TotalSeconds);
        _written.Inc(bytes);
        Observer?.Synced(took);
    }

    /// <summary>Registers collectors, which are called at each scrape.</summary>
    public void Add(params ReadOnlySpan<ICollector> collectors) => _collectors.AddRange(collectors);

    /// <summary>Adds the metrics of a feature to the page.</summary>
    /// <returns>The writer for their values.</returns>
    public Sheet Define(IEnumerable<SeriesDefinition> series) => _sheet.Beside(series);

    /// <summary>Adds the one collector of a writer that <see cref="Define"/> returned.</summary>
    public void Add(Sheet sheet, ICollector collector) => _featureCollectors.Add((sheet, collector));

    /// <summary>The media type of what <see cref="WriteAsync"/> writes.</summary>
    /// <param name="open">Whether the format is OpenMetrics.</param>
    public static string ContentType(bool open) => open
        ? PrometheusConstants.OpenMetricsContentTypeWithVersionAndEncoding
        : PrometheusConstants.TextContentTypeWithVersionAndEncoding;

    /// <summary>Writes all that there is to tell now. Calls must not overlap, because they share a writer.</summary>
    /// <param name="to">The output.</param>
    /// <param name="open">
    /// Whether to write OpenMetrics, which supports exemplars, rather than Prometheus's text format.
    /// </param>
    /// <param name="cancellation">Cancels the scrape.</param>
    /// <exception cref="OperationCanceledException">The call was cancelled.</exception>
    public async Task WriteAsync(Stream to, bool open, CancellationToken cancellation)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limit.CancelAfter(_timeLimit);
        _sheet.Begin();
        foreach (var collector in _collectors)
        {
            await collector.CollectAsync(_sheet, limit.Token);
        }

        _sheet.End();
        foreach (var (sheet, collector) in _featureCollectors)
        {
            sheet.Begin();
            await collector.CollectAsync(sheet, limit.Token);
            sheet.End();
        }

        await _registry.CollectAndExportAsTextAsync(
            to, open ? ExpositionFormat.OpenMetricsText : ExpositionFormat.PrometheusText, cancellation);
    }

    private ConsensusMeasures MeasuresOf(Sheet sheet)
    {
        var commits = sheet.Histogram(Series.CommitDuration);
var applies = sheet.Histogram(Series.ApplyDuration);
var snapshots = sheet.Histogram(Series.SnapshotDuration);
        return new ConsensusMeasures
        {
            CommitTook = took => commits.Observe(took.TotalSeconds),
            ApplyTook = took =>
            {
                applies.Observe(took.TotalSeconds);
                Observer?.Applied(took);
            },
            SnapshotTook = took => snapshots.Observe(took.TotalSeconds),
            RoundTripsOf = peer =>
            {
                var trips = sheet.Histogram(Series.PeerRoundTrip, peer);
                return took =>
                {
                    trips.Observe(took.TotalSeconds);
                    Observer?.Answered(peer, took);
                };
            },
        };
    }
}
