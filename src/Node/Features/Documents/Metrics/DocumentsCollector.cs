using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Collects the metrics of open documents: editors, folds and invalid updates.</summary>
internal sealed class DocumentsCollector(Rooms rooms) : ICollector
{
    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        sheet.Set(DocumentSeries.DocumentEditors, rooms.Editors);
        sheet.Count(DocumentSeries.DocumentFolds, rooms.Meters.Folds.Count);
        sheet.Count(DocumentSeries.DocumentBadUpdates, rooms.Meters.BadUpdates.Count);
        return default;
    }
}
