using RaftCluster.StateMachine;

namespace RaftCluster.Node.Operations.Retention;

/// <summary>
/// Computes how far the history of rows may be compacted, and builds the transaction that does it. A compaction sets
/// the floor: the oldest revision that stays readable.
/// </summary>
internal static class Compaction
{
    /// <summary>
    /// The oldest revision to retain, by the policy and by the history that subscriptions and sites hold.
    /// </summary>
    public static long FloorOf(
        IRowReader rows,
        IEnumerable<IHistoryHolder> holders,
        RetentionPolicy policy,
        DateTimeOffset now,
        bool isDiskLow = false
    ) => HeldHistory.Of(rows, holders, HeldHistory.FloorOf(rows, policy, now), now, isDiskLow).Floor;

    /// <summary>
    /// The transaction that drops history older than a revision. It has no effect if that was dropped already.
    /// </summary>
    /// <param name="revision">The oldest revision that stays readable, at least 1.</param>
    /// <param name="raises">
    /// Whether the current revision jumps to <paramref name="revision"/> if it is lower.
    /// </param>
    public static Transaction Of(long revision, bool raises = false) =>
        Transaction.Of(new Operation.Compact(revision, raises));
}
