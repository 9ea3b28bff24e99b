namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Reports the machine's clock, which an alert compares with the time of the scrape.</summary>
internal sealed class ClockCollector(TimeProvider time) : ICollector
{
    private static readonly SeriesList _all = [];

    private static readonly SeriesDefinition _clock = _all.Gauge(
        "raftcluster_clock_timestamp_seconds",
        "Time on the clock of the node's machine, in seconds since the Unix epoch."
    );

    public static IEnumerable<SeriesDefinition> All => _all;

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(_clock, (time.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalSeconds);
        return default;
    }
}
