using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Documents;

internal static class DocumentSeries
{
    private static readonly SeriesList _all = [];

    public static readonly SeriesDefinition DocumentEditors = _all.Gauge(
        "raftcluster_document_editors",
        "Editors connected to the open documents (rooms) on this node. Only the leader has rooms."
    );

    public static readonly SeriesDefinition DocumentFolds = _all.Counter(
        "raftcluster_document_folds_total",
        "Number of document compactions (folds), in which an editor's full state replaced rows of a document."
    );

    public static readonly SeriesDefinition DocumentBadUpdates = _all.Counter(
        "raftcluster_document_bad_updates_total",
        "Malformed messages from editors, and document rows that were skipped because they are not valid updates."
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
