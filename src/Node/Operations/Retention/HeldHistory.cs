using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Operations.Retention;

/// <summary>
/// How far a compaction may go while subscriptions or other sites still need history. The automatic compaction respects
/// both. One that a client requests respects only subscriptions, and a forced one neither.
/// </summary>
/// <param name="Floor">The oldest revision that stays readable.</param>
/// <param name="HeldBy">The subscriptions that keep the floor below the requested one.</param>
internal sealed record HeldHistory(long Floor, IReadOnlyList<string> HeldBy)
{
    /// <summary>
    /// Lowers a floor to the held history. Each subscription or site holds history only up to a maximum age, and none
    /// does on a low disk.
    /// </summary>
    /// <param name="floor">The requested floor.</param>
    /// <param name="now">The cluster's time.</param>
    /// <param name="isDiskLow">Whether a voter's disk is low.</param>
    public static HeldHistory Of(
        IRowReader rows,
        IEnumerable<IHistoryHolder> features,
        long floor,
        DateTimeOffset now,
        bool isDiskLow
    )
    {
        floor = rows.Gaps.AtOrBefore(floor);
        if (isDiskLow)
        {
            return new HeldHistory(floor, []);
        }

        var lowest = floor;
        var holders = new List<string>();

        foreach (var hold in features.SelectMany(feature => feature.HoldsIn(rows)))
        {
            var heldFloor = hold.OldestNeeded is { } oldest ? FloorFor(oldest, hold.MaxAge) : floor;
            if (heldFloor < floor)
            {
                lowest = Math.Min(lowest, heldFloor);
                holders.Add(hold.Name);
            }
        }

        return new HeldHistory(rows.Gaps.AtOrBefore(lowest), holders);

        // The floor for one reader: low enough for what it needs, but no older than its age limit allows.
        long FloorFor(long needed, TimeSpan limit)
        {
            if (needed >= floor)
            {
                return floor;
            }

            var oldestAllowed = FloorOf(rows, new RetentionPolicy(Age: limit, Revisions: null), now);

            // A hold starts anew with the first write after a restore, however old the backup was.
            var isRestored = rows.Gaps.Last is { End: > 0 } gap && ChangeTimes.Of(rows, oldestAllowed) <= gap.Time;
            return isRestored ? needed : Math.Clamp(oldestAllowed, min: needed, max: floor);
        }
    }

    /// <summary>The oldest revision that a policy retains, ignoring held history.</summary>
    public static long FloorOf(IRowReader rows, RetentionPolicy policy, DateTimeOffset now)
    {
        var newest = rows.Position.Revision;
        var withGaps = policy.Revisions is { } count ? newest - rows.Gaps.Back(newest, count) : (long?)null;
        return (policy with { Revisions = withGaps }).FloorOf(
            rows.OldestRevision,
            newest,
            revision => UnixTime.FromMicroseconds(ChangeTimes.Of(rows, revision)),
            now
        );
    }

    /// <summary>Whether this node's disk is low, or another voter has reported a low disk.</summary>
    public static bool IsDiskLow(IClusterStatus cluster, DiskSpace? local) =>
        local is { IsLow: true }
        || cluster.Status.Members.Any(static one =>
            one is { DiskSpace.IsLow: true, Configured.Role: MemberRole.Voter }
        );
}
