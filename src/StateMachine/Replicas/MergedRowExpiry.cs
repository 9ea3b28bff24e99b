using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Replicas;

/// <summary>
/// Handles the expiry of merged rows (those that are merged column by column) in tables without a leader. Such a row
/// has a <see cref="Branch"/> for each concurrent write, which expires by itself. A branch's head is its metadata with
/// the expiry: a <see cref="ReplicaValue"/> without the value. A row in the older form has no branches, and one head.
/// </summary>
public static class MergedRowExpiry
{
    /// <summary>The row at a time (in microseconds since 1970), without the branches that have expired.</summary>
    public static MergedRow At(MergedRow row, long now)
    {
        if (!row.IsBranched)
        {
            // A row in the older form expires as a whole. Without any live writes it no longer exists. A row that never
            // expires has the expiry null, for which the comparison is false.
            return row.Exists && HeadOf(row.Head).ExpiryOf(row.Last.Time) <= now
                ? new MergedRow(row.Seen, writes: [], row.Last, row.Head, row.Columns)
                : row;
        }

        // WithHeads removes a branch whose head is mapped to null.
        return row.Branches.Any(branch => ExpiryOf(branch.Stamp, branch.Head) <= now)
            ? row.WithHeads((stamp, head) => ExpiryOf(stamp, head) <= now ? (ReadOnlyMemory<byte>?)null : head)
            : row;
    }

    /// <summary>An existing row as one version, which expires with its last branch.</summary>
    public static RowVersion VersionOf(MergedRow row)
    {
        if (!row.IsBranched)
        {
            return row.Version;
        }

        // long.MaxValue stands for never, so that a branch without an expiry wins.
        var expiry = row.Branches.Max(static branch => ExpiryOf(branch.Stamp, branch.Head) ?? long.MaxValue);
        var content = HeadOf(row.Head).WithExpiry(expiry == long.MaxValue ? null : expiry, row.Last.Time) with
        {
            Value = row.Json(),
        };
        return new RowVersion(row.Last, IsDelete: false, content.Encode());
    }

    /// <summary>Changes the heads of a row's branches.</summary>
    public static MergedRow MapHeads(MergedRow row, Func<Stamp, ReplicaValue, ReplicaValue> change) =>
        row.WithHeads((stamp, head) => change(stamp, HeadOf(head)).Encode());

    /// <summary>When the expiry of a row was last set, by a write or by a change of the expiry.</summary>
    public static long ExpirySetAt(MergedRow row) =>
        row.Branches.Max(static branch =>
            // ExpiryChangedAt is 0 if the branch's own write has set the expiry.
            HeadOf(branch.Head).ExpiryChangedAt
                is > 0
                    and var changed
                ? changed
                : branch.Stamp.Time
        );

    /// <summary>
    /// Preserves a change of the expiry that was concurrent with a patch. The patch's branch only inherited its expiry,
    /// and replaces the branch that has the change, which would otherwise be lost.
    /// </summary>
    /// <remarks>
    /// For example, one replica extends a row's expiry from 12:00 to 13:00. Another concurrently patches the row
    /// without a TTL, so its new branch inherits 12:00. The merge keeps only the patch's branch, and this method gives
    /// it 13:00.
    /// </remarks>
    /// <param name="merged">The merge of two records of a row.</param>
    /// <param name="one">The first of them.</param>
    /// <param name="other">The second.</param>
    public static MergedRow PreserveExpiryChanges(MergedRow merged, MergedRow one, MergedRow other)
    {
        if (!merged.IsBranched)
        {
            return merged;
        }

        // The dropped branches whose expiry is newer than that of a surviving one. The change may be older than the
        // dropped branch's own write: a first patch may have taken it over, and a second one then replaces that patch.
        var oldestKept = merged
            .Branches.Select(static branch => HeadOf(branch.Head).ExpiryChangedAt)
            .Where(static changedAt => changedAt > 0)
            .DefaultIfEmpty(long.MaxValue)
            .Min();
        var lostChanges = one
            .Branches.Concat(other.Branches)
            .Where(branch => HeadOf(branch.Head).ExpiryChangedAt > oldestKept && !merged.Writes.Contains(branch.Stamp))
            .OrderBy(static branch => branch.Stamp)
            .ToList();
        return lostChanges.Count == 0 ? merged : MapHeads(merged, Inherit);

        // A surviving branch takes over the expiry of a dropped branch that it was built on, under three conditions.
        // Its head says when its expiry was set, as that of a patch which inherited it does. The dropped branch's
        // expiry was changed after that. And both have the same creation time, so the row was not recreated in between.
        ReplicaValue Inherit(Stamp stamp, ReplicaValue head)
        {
            var seen = merged.Branches.First(branch => branch.Stamp == stamp).Seen;
            foreach (var branch in lostChanges.Where(branch => seen.Has(branch.Stamp)))
            {
                var changed = HeadOf(branch.Head);
                if (
                    head.ExpiryChangedAt > 0
                    && changed.ExpiryChangedAt > head.ExpiryChangedAt
                    && changed.Created == head.Created
                )
                {
                    head = head.WithExpiry(changed.ExpiryOf(branch.Stamp.Time), stamp.Time) with
                    {
                        ExpiryChangedAt = changed.ExpiryChangedAt,
                    };
                }
            }

            return head;
        }
    }

    private static long? ExpiryOf(in Stamp stamp, ReadOnlyMemory<byte> head) => HeadOf(head).ExpiryOf(stamp.Time);

    // An empty head counts as an unknown creation time, one write, and no expiry.
    private static ReplicaValue HeadOf(ReadOnlyMemory<byte> head) =>
        head.IsEmpty ? new ReplicaValue(Created: 0, Writes: 1, TtlMs: 0, Value: default) : ReplicaValue.Read(head);
}
