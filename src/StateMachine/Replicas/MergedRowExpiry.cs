using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// Handles the expiry of merged rows (those that are merged column by column) in tables without a leader. Such a row
/// has a <see cref="Branch"/> for each concurrent write, which expires by itself. A branch's head is its metadata with
/// the expiry: a <see cref="ReplicaValue"/> without the value. A row in the older form has no branches, and one head.
/// </summary>
/// <remarks>
/// Of two expiries, the one that was set later wins. A head's <c>ExpiryChangedAt</c> says when that was:
/// <code>
/// a write with its own expiry          0, which stands for the time of that write
/// a later change of only the expiry    the time of that change
/// a patch that keeps the row's expiry  the time at which that expiry was set
/// </code>
/// </remarks>
public static class MergedRowExpiry
{
    /// <summary>The row at a time (in microseconds since 1970), without the branches that have expired.</summary>
    public static MergedRow At(MergedRow row, long now)
    {
        if (!row.IsBranched)
        {
            // A row in the older form expires as a whole. Without any live writes it no longer exists.
            return row.Exists && HasExpired(row.Last, row.Head, now)
                ? new MergedRow(row.Seen, writes: [], row.Last, row.Head, row.Columns)
                : row;
        }

        // WithHeads removes a branch whose head is mapped to null.
        return row.Branches.Any(branch => HasExpired(branch.Stamp, branch.Head, now))
            ? row.WithHeads((stamp, head) => HasExpired(stamp, head, now) ? (ReadOnlyMemory<byte>?)null : head)
            : row;
    }

    /// <summary>An existing row as one version, which expires with its last branch.</summary>
    public static RowVersion VersionOf(MergedRow row)
    {
        if (!row.IsBranched)
        {
            return row.Version;
        }

        const long Never = long.MaxValue;
        var latestExpiry = row.Branches.Max(static branch => ExpiryOf(branch.Stamp, branch.Head) ?? Never);
        var head = HeadOf(row.Head).WithExpiry(latestExpiry == Never ? null : latestExpiry, row.Last.Time);
        var content = head with { Value = row.Json() };
        return new RowVersion(row.Last, IsDelete: false, content.Encode());
    }

    /// <summary>Changes the heads of a row's branches.</summary>
    public static MergedRow MapHeads(MergedRow row, Func<Stamp, ReplicaValue, ReplicaValue> change) =>
        row.WithHeads((stamp, head) => change(stamp, HeadOf(head)).Encode());

    /// <summary>When the expiry of a row was last set, by a write or by a change of the expiry.</summary>
    public static long ExpirySetAt(MergedRow row) =>
        row.Branches.Max(static branch =>
        {
            var changedAt = ExpiryChangedAtOf(branch);
            return changedAt > 0 ? changedAt : branch.Stamp.Time;
        });

    /// <summary>
    /// Keeps a merge from losing a change of a row's expiry. Such a change only edits the head of an existing branch. A
    /// concurrent patch replaces that branch with its own, which has inherited the old expiry.
    /// </summary>
    /// <remarks>
    /// Example: at 10:00, a put creates the branch P, which expires at 12:00. At 11:00, one replica extends P to 13:00.
    /// Another replica, unaware of that, patches the row without a TTL. Its new branch Q inherits 12:00, as set at
    /// 10:00. In the merge, Q survives and P is dropped. But P's expiry was set later (11:00), so Q gets it: 13:00.
    /// </remarks>
    /// <param name="merged">The merge of two records of a row.</param>
    public static MergedRow PreserveExpiryChanges(MergedRow merged, MergedRow first, MergedRow second)
    {
        if (!merged.IsBranched)
        {
            return merged;
        }

        var droppedCandidates = DroppedBranchesWithNewerExpiry(merged, first, second);
        if (droppedCandidates.Count == 0)
        {
            return merged;
        }

        // Each survivor takes the newer expiry of the branches that it has replaced: Q gets P's 13:00.
        return MapHeads(merged, (stamp, head) => InheritExpiry(merged, stamp, head, droppedCandidates));
    }

    /// <summary>
    /// The branches that a merge has dropped, and whose expiry was set later than that of some survivor, like P in the
    /// example above. Usually there are none.
    /// </summary>
    private static List<Branch> DroppedBranchesWithNewerExpiry(MergedRow merged, MergedRow first, MergedRow second)
    {
        // A survivor whose own write has set its expiry always keeps it. If all are such, no time is above the maximum,
        // and the result is empty.
        var oldestSurvivingChange = merged
            .Branches.Select(ExpiryChangedAtOf)
            .Where(static changedAt => changedAt > 0)
            .DefaultIfEmpty(long.MaxValue)
            .Min();
        var newer = first
            .Branches.Concat(second.Branches)
            .Where(branch => ExpiryChangedAtOf(branch) > oldestSurvivingChange);
        var dropped = newer.Where(branch => !merged.Writes.Contains(branch.Stamp));
        return dropped.OrderBy(static branch => branch.Stamp).ToList();
    }

    /// <summary>Gives a surviving branch's head the newest expiry of the dropped branches that it replaced.</summary>
    private static ReplicaValue InheritExpiry(MergedRow merged, Stamp survivor, ReplicaValue head, List<Branch> dropped)
    {
        var builtOn = merged.Branches.First(branch => branch.Stamp == survivor).Seen;
        foreach (var replaced in dropped.Where(branch => builtOn.Has(branch.Stamp)))
        {
            var replacedHead = HeadOf(replaced.Head);

            // An expiry is not passed on to a row that was deleted and created again, which has another creation time.
            var isSetByOwnWrite = head.ExpiryChangedAt <= 0;
            var isReplacedNewer = replacedHead.ExpiryChangedAt > head.ExpiryChangedAt;
            var wasRecreated = replacedHead.Created != head.Created;
            if (!isSetByOwnWrite && isReplacedNewer && !wasRecreated)
            {
                var expiry = replacedHead.ExpiryOf(replaced.Stamp.Time);
                head = head.WithExpiry(expiry, survivor.Time) with { ExpiryChangedAt = replacedHead.ExpiryChangedAt };
            }
        }

        return head;
    }

    private static long ExpiryChangedAtOf(Branch branch) => HeadOf(branch.Head).ExpiryChangedAt;

    private static bool HasExpired(in Stamp stamp, ReadOnlyMemory<byte> head, long now) =>
        ExpiryOf(stamp, head) is { } expiry && expiry <= now;

    // Null for never.
    private static long? ExpiryOf(in Stamp stamp, ReadOnlyMemory<byte> head) => HeadOf(head).ExpiryOf(stamp.Time);

    // An empty head counts as an unknown creation time, one write, and no expiry.
    private static ReplicaValue HeadOf(ReadOnlyMemory<byte> head) =>
        head.IsEmpty ? new ReplicaValue(Created: 0, Writes: 1, TtlMs: 0, Value: default) : ReplicaValue.Read(head);
}
