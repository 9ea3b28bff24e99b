using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Replicas;

// A record is the stored form of one row of a table without a leader. This part merges two records of the same row,
// as a replica does when it receives one, and a quorum read with those that it has collected. The result does not
// depend on their order, so replicas that have received the same records end up with the same bytes.
public static partial class ReplicaRecord
{
    /// <summary>
    /// Merges two records of a row. An unreadable one loses, so that a write or a healthy replica replaces it.
    /// </summary>
    /// <returns>
    /// The same memory as one of the two, if the other adds nothing to it; the first if both are equal.
    /// </returns>
    public static ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> mine, ReadOnlyMemory<byte> other)
    {
        if (mine.IsEmpty || other.IsEmpty)
        {
            return mine.IsEmpty ? other : mine;
        }

        if (mine.Span.SequenceEqual(other.Span))
        {
            return mine;
        }

        // Under the rule "newest", each record has one version, and the later stamp wins.
        if (OnlyVersionOf(mine) is { } myVersion && OnlyVersionOf(other) is { } otherVersion)
        {
            return myVersion >= otherVersion ? mine : other;
        }

        // Any other record must be decoded. The result is null if it is damaged.
        var myRow = TryRead(mine);
        var otherRow = TryRead(other);
        if (myRow is null && otherRow is null)
        {
            // Of two unreadable records, all replicas keep the same one.
            return mine.Span.SequenceCompareTo(other.Span) > 0 ? mine : other;
        }

        if (myRow is null || otherRow is null)
        {
            return myRow is null ? other : mine;
        }

        if (FindWinnerInOlderForm(myRow, otherRow) is { } winner)
        {
            return ReferenceEquals(winner, myRow) ? mine : other;
        }

        return ReuseInputIfEqual(Encode(MergeVersions(myRow, otherRow)), mine, other);
    }

    /// <summary>Returns an input if the merge equals it, so that the caller can tell that nothing was added.</summary>
    private static ReadOnlyMemory<byte> ReuseInputIfEqual(
        byte[] merged,
        ReadOnlyMemory<byte> mine,
        ReadOnlyMemory<byte> other
    )
    {
        if (merged.AsSpan().SequenceEqual(mine.Span))
        {
            return mine;
        }

        if (merged.AsSpan().SequenceEqual(other.Span))
        {
            return other;
        }

        return merged;
    }

    /// <summary>
    /// A special case for rows that are merged column by column, and stored without
    /// branches: one that has seen all writes of the other wins as it is.
    /// </summary>
    /// <remarks>
    /// In that form a deleted row keeps its columns, until the cleanup of tombstones empties them
    /// (<see cref="Tombstones.WithoutColumns"/>). A merge column by column would bring them back from another replica.
    /// </remarks>
    /// <returns>One of the two; null if they must be merged, or if either has another form.</returns>
    private static RowVersions? FindWinnerInOlderForm(RowVersions left, RowVersions right)
    {
        if (left.Merged is not { IsBranched: false } leftRow || right.Merged is not { IsBranched: false } rightRow)
        {
            return null;
        }

        var leftHasSeenAll = leftRow.Seen.Covers(rightRow.Seen);
        var rightHasSeenAll = rightRow.Seen.Covers(leftRow.Seen);
        if (leftHasSeenAll != rightHasSeenAll)
        {
            return leftHasSeenAll ? left : right;
        }

        // If both have seen the same writes, the one that has dropped its columns wins.
        if (leftHasSeenAll && leftRow.Columns.IsEmpty != rightRow.Columns.IsEmpty)
        {
            return leftRow.Columns.IsEmpty ? left : right;
        }

        return null;
    }

    /// <summary>
    /// Merges two decoded rows, without losing a change of the expiry that only one of them has. For example, one
    /// replica extends the expiry to 13:00, while another patches the row and inherits 12:00. The patch replaces
    /// the write whose expiry was extended, and must get 13:00.
    /// </summary>
    private static RowVersions MergeVersions(RowVersions left, RowVersions right)
    {
        var both = left.Merge(right);
        if (left.Merged is { } first && right.Merged is { } second && both.Merged is { IsBranched: true } joined)
        {
            var withExpiryChanges = MergedRowExpiry.PreserveExpiryChanges(joined, first, second);
            if (withExpiryChanges != joined)
            {
                return RowVersions.Of(withExpiryChanges);
            }
        }

        return both;
    }
}
