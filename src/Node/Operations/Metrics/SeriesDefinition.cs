namespace RaftCluster.Node.Operations.Metrics;

internal enum SeriesKind
{
    /// <summary>It only grows. A restart of the node resets it.</summary>
    Counter,

    Gauge,

    /// <summary>It counts observations, such as durations, in buckets.</summary>
    Histogram,
}

/// <summary>The definition of one metric.</summary>
/// <param name="Name">Its name, by Prometheus's conventions.</param>
/// <param name="Help">What it means, in one line.</param>
/// <param name="MaxLabelSets">
/// The maximum number of label combinations; 1 without labels. For each combination, a histogram has a series per
/// bucket, and three more: <c>+Inf</c>, the sum and the count.
/// </param>
/// <param name="Buckets">A histogram's bucket bounds, in its unit.</param>
internal sealed record SeriesDefinition(
    SeriesKind Kind,
    string Name,
    string Help,
    string[] Labels,
    int MaxLabelSets,
    double[] Buckets
);
