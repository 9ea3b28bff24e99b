using RaftCluster.StateMachine;

namespace RaftCluster.Node.Retention;

/// <summary>The transaction that drops history.</summary>
internal static class Compaction
{
    /// <summary>The oldest revision that a policy keeps of what can be read, with what others hold.</summary>
    public static long FloorOf(
        IRowReader rows, IEnumerable<IHistoryHolder> holders, RetentionPolicy policy, DateTimeOffset now,
        bool isDiskLow = false) =>
        HeldHistory.Of(rows, holders, HeldHistory.FloorOf(rows, policy, now), now, isDiskLow, policy.SiteBacklog).Floor;

    /// <summary>Drops what is older than a revision; nothing when that was dropped already.</summary>
    /// <param name="revision">The oldest revision that stays readable, at least 1.</param>
    /// <param name="raises">Whether a revision that has not happened happens now.</param>
    public static Transaction Of(long revision, bool raises = false) => Transaction.Of(new Operation.Compact(revision, raises));
}
