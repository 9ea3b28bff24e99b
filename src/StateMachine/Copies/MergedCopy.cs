using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Copies;

/// <summary>
/// Expiry in a merged row without a leader. The head of each branch is a <see cref="CopyValue"/> without its value.
/// </summary>
public static class MergedCopy
{
    /// <summary>The row without what has expired.</summary>
    public static MergedRow At(MergedRow row, long now)
    {
        if (!row.IsBranched)
        {
            return row.IsThere && HeadOf(row.Head).ExpiryOf(row.Last.Time) <= now
                ? new MergedRow(row.Seen, [], row.Last, row.Head, row.Columns)
                : row;
        }

        return row.Branches.Any(branch => ExpiryOf(branch.Stamp, branch.Head) <= now)
            ? row.WithHeads((stamp, head) => ExpiryOf(stamp, head) <= now ? (ReadOnlyMemory<byte>?)null : head)
            : row;
    }

    /// <summary>A row that is there, as one version. It lasts as long as its last branch.</summary>
    public static RowVersion VersionOf(MergedRow row)
    {
        if (!row.IsBranched)
        {
            return row.Version;
        }

        var expiry = row.Branches.Max(static branch => ExpiryOf(branch.Stamp, branch.Head) ?? long.MaxValue);
        var content = HeadOf(row.Head).Until(
            expiry == long.MaxValue ? null : expiry, row.Last.Time) with
        { Value = row.Json() };
        return new RowVersion(row.Last, IsDelete: false, content.Encode());
    }

    /// <summary>Changes the heads of a row's branches.</summary>
    public static MergedRow Change(MergedRow row, Func<Stamp, CopyValue, CopyValue> change) =>
        row.WithHeads((stamp, head) => change(stamp, HeadOf(head)).Encode());

    /// <summary>When the expiry of a row was last stated, by a write or a move.</summary>
    public static long ExpiryStatedAt(MergedRow row) =>
        row.Branches.Max(static branch => HeadOf(branch.Head).Moved is > 0 and var moved ? moved : branch.Stamp.Time);

    /// <summary>
    /// Gives a branch that has only inherited its expiry a later move of the branch that it has replaced. The move
    /// would be lost with that branch.
    /// </summary>
    /// <param name="merged">Two records of a row, merged.</param>
    /// <param name="one">The first of them.</param>
    /// <param name="other">The second.</param>
    public static MergedRow KeepMoves(MergedRow merged, MergedRow one, MergedRow other)
    {
        var replaced = one.Branches.Concat(other.Branches)
            .Where(branch => HeadOf(branch.Head).Moved > branch.Stamp.Time && !merged.Writes.Contains(branch.Stamp))
            .OrderBy(static branch => branch.Stamp)
            .ToList();
        return replaced.Count == 0 || !merged.IsBranched ? merged : Change(merged, Inherit);

        CopyValue Inherit(Stamp stamp, CopyValue head)
        {
            var seen = merged.Branches.First(branch => branch.Stamp == stamp).Seen;
            foreach (var branch in replaced.Where(branch => seen.Has(branch.Stamp)))
            {
                var moved = HeadOf(branch.Head);
                if (head.Moved > 0 && moved.Moved > head.Moved && moved.Created == head.Created)
                {
                    head = head.Until(moved.ExpiryOf(branch.Stamp.Time), stamp.Time) with { Moved = moved.Moved };
                }
            }

            return head;
        }
    }

    private static long? ExpiryOf(in Stamp stamp, ReadOnlyMemory<byte> head) => HeadOf(head).ExpiryOf(stamp.Time);

    private static CopyValue HeadOf(ReadOnlyMemory<byte> head) =>
        head.IsEmpty ? new CopyValue(0, 1, 0, default) : CopyValue.Read(head);
}
