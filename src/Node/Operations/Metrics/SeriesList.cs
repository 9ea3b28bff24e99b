using System.Collections.ObjectModel;

namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Defines metrics and lists them in that order, so that no definition is missing from the list.</summary>
internal sealed class SeriesList : Collection<SeriesDefinition>
{
    public SeriesDefinition Gauge(string name, string help, int maxLabelSets = 1, params string[] labels) =>
        Define(new SeriesDefinition(SeriesKind.Gauge, name, help, labels, maxLabelSets, []));

    public SeriesDefinition Counter(string name, string help, int maxLabelSets = 1, params string[] labels) =>
        Define(new SeriesDefinition(SeriesKind.Counter, name, help, labels, maxLabelSets, []));

    public SeriesDefinition Histogram(
        string name,
        string help,
        double[] buckets,
        int maxLabelSets = 1,
        params string[] labels
    ) => Define(new SeriesDefinition(SeriesKind.Histogram, name, help, labels, maxLabelSets, buckets));

    private SeriesDefinition Define(SeriesDefinition series)
    {
        Add(series);
        return series;
    }
}
