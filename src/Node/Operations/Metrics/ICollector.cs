namespace RaftCluster.Node.Operations.Metrics;

/// <summary>Reads the current numbers of one component of the node, at each scrape of the metrics.</summary>
internal interface ICollector
{
    /// <summary>Writes the current values.</summary>
    /// <param name="cancellation">
    /// Cancelled when the scrape can't wait any longer. Values that are not available by then are omitted.
    /// </param>
    ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation);
}
