using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Features.Documents;

internal sealed class DocumentMeters
{
    /// <summary>How often an editor's complete state has replaced a document's rows.</summary>
    public Tally Folds { get; } = new();

    /// <summary>Damaged messages, and rows that are not valid updates.</summary>
    public Tally BadUpdates { get; } = new();
}
