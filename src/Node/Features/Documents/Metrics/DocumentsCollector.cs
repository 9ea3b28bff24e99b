using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Collects the metrics of open documents: editors, folds and invalid updates.</summary>
internal sealed class DocumentsCollector(Rooms rooms) : ICollector
{
    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Set(DocumentSeries.DocumentEditors, rooms.Editors);
        writer.Count(DocumentSeries.DocumentFolds, rooms.Meters.Folds.Count);
        writer.Count(DocumentSeries.DocumentBadUpdates, rooms.Meters.BadUpdates.Count);
        return default;
    }
}
