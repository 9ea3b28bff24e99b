using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Features.Documents;

/// <summary>The counters of a node's document rooms.</summary>
internal sealed class DocumentMeters
{
    public Tally Folds { get; } = new();

    /// <summary>Damaged messages, and rows that are not valid updates.</summary>
    public Tally BadUpdates { get; } = new();
}
