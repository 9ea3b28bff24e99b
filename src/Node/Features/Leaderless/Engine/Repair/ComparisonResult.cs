namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The result of comparing this node's replica with another.</summary>
/// <param name="Rows">How many rows were compared, including tombstones.</param>
/// <param name="Fetched">How many were missing or older on this node.</param>
/// <param name="Sent">How many were missing or older on the other node.</param>
/// <param name="IsFinished">
/// Whether it reached the end. If not, the other node may have stopped responding. The default result is unfinished.
/// </param>
/// <param name="Completeness">
/// The lowest completeness (how far reads can trust it) that the other replica reported during the comparison.
/// </param>
internal readonly record struct ComparisonResult(
    long Rows,
    long Fetched,
    long Sent,
    bool IsFinished,
    Completeness Completeness
)
{
    /// <summary>
    /// Whether the other replica rejected the rows that it was sent, as it does when its disk is low. This node has
    /// still fetched all of the other's rows.
    /// </summary>
    public bool IsOneWay { get; init; }

    /// <summary>
    /// Adds another result's counts to this one's. The sum is finished only if both are, and keeps this one's
    /// completeness.
    /// </summary>
    public ComparisonResult Plus(ComparisonResult other) =>
        new(Rows + other.Rows, Fetched + other.Fetched, Sent + other.Sent, IsFinished && other.IsFinished, Completeness)
        {
            IsOneWay = IsOneWay || other.IsOneWay,
        };
}
