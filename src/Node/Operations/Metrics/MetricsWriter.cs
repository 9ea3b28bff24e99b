using Prometheus;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Writes the values of a scrape into the Prometheus registry. A gauge that is not set between <see cref="Begin"/> and
/// <see cref="End"/> is omitted, so an unknown value is missing rather than stale.
/// </summary>
internal sealed class MetricsWriter
{
    private readonly MetricFactory _factory;
    private readonly Dictionary<SeriesDefinition, Gauge> _gauges = [];
    private readonly Dictionary<SeriesDefinition, Counter> _counters = [];
    private readonly Dictionary<SeriesDefinition, Histogram> _histograms = [];

    // The counters that CountWhileKnown writes. Like gauges, they are omitted from a scrape that does not set them.
    private readonly HashSet<SeriesDefinition> _transientCounters = [];

    // What the current scrape has set: each series with its label values, joined by zero characters.
    private readonly HashSet<(SeriesDefinition, string)> _set = [];

    public MetricsWriter(MetricFactory factory, IEnumerable<SeriesDefinition> all)
    {
        _factory = factory;
        foreach (var series in all)
        {
            switch (series.Kind)
            {
                case SeriesKind.Gauge:
                    _gauges[series] = factory.CreateGauge(
                        series.Name,
                        series.Help,
                        new GaugeConfiguration { LabelNames = series.Labels, SuppressInitialValue = true }
                    );
                    break;
                case SeriesKind.Counter:
                    _counters[series] = factory.CreateCounter(
                        series.Name,
                        series.Help,
                        new CounterConfiguration { LabelNames = series.Labels }
                    );
                    break;
                default:
                    _histograms[series] = factory.CreateHistogram(
                        series.Name,
                        series.Help,
                        new HistogramConfiguration { LabelNames = series.Labels, Buckets = series.Buckets }
                    );
                    break;
            }
        }
    }

    /// <summary>Creates a writer for additional series in the same registry.</summary>
    public MetricsWriter CreateSibling(IEnumerable<SeriesDefinition> all) => new(_factory, all);

    /// <summary>The counter for these label values, which the caller may cache.</summary>
    public ICounter Counter(SeriesDefinition series, params string[] labels) =>
        labels.Length == 0 ? _counters[series] : _counters[series].WithLabels(labels);

    /// <summary>The histogram for these label values, which the caller may cache.</summary>
    public IHistogram Histogram(SeriesDefinition series, params string[] labels) =>
        labels.Length == 0 ? _histograms[series] : _histograms[series].WithLabels(labels);

    public void Begin() => _set.Clear();

    /// <summary>Sets a gauge; null if its value is unknown.</summary>
    public void Set(SeriesDefinition series, double? value, params string[] labels)
    {
        if (value is not { } known)
        {
            return;
        }

        _set.Add((series, string.Join('\0', labels)));
        if (labels.Length == 0)
        {
            _gauges[series].Set(known);
            // A gauge without labels can't be removed, so End hides it, and this shows it again.
            _gauges[series].Publish();
        }
        else
        {
            _gauges[series].WithLabels(labels).Set(known);
        }
    }

    /// <summary>Sets a gauge to 1 or 0.</summary>
    public void Set(SeriesDefinition series, bool isTrue, params string[] labels) =>
        Set(series, isTrue ? 1 : 0, labels);

    /// <summary>Raises a counter to a total that is counted elsewhere.</summary>
    public void Count(SeriesDefinition series, double total, params string[] labels) =>
        Counter(series, labels).IncTo(total);

    /// <summary>Like <see cref="Count"/>, for a counter that may restart at 0, or disappear.</summary>
    public void CountWhileKnown(SeriesDefinition series, double total, params string[] labels)
    {
        _transientCounters.Add(series);
        _set.Add((series, string.Join('\0', labels)));
        // A Prometheus counter can't decrease. If the total has restarted, remove the counter, so that it starts at 0.
        if (Counter(series, labels).Value > total)
        {
            _counters[series].RemoveLabelled(labels);
        }

        Count(series, total, labels);
    }

    /// <summary>Ends a scrape, and removes the series that were not set in it.</summary>
    public void End()
    {
        foreach (var series in _transientCounters)
        {
            foreach (var labels in _counters[series].GetAllLabelValues().ToArray())
            {
                if (!_set.Contains((series, string.Join('\0', labels))))
                {
                    _counters[series].RemoveLabelled(labels);
                }
            }
        }

        foreach (var (series, gauge) in _gauges)
        {
            if (series.Labels.Length == 0)
            {
                if (!_set.Contains((series, "")))
                {
                    gauge.Unpublish();
                }

                continue;
            }

            foreach (var labels in gauge.GetAllLabelValues().ToArray())
            {
                if (!_set.Contains((series, string.Join('\0', labels))))
                {
                    gauge.RemoveLabelled(labels);
                }
            }
        }
    }
}
