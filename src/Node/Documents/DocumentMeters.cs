using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Documents;

/// <summary>What the rooms of a node count.</summary>
internal sealed class DocumentMeters
{
    public Tally Folds { get; } = new();

    /// <summary>Damaged messages, and rows that are no updates.</summary>
    public Tally BadUpdates { get; } = new();
}
