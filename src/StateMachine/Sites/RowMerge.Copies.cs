using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part tells a real write of another site
// from a mere copy of the local row. TryKeepLease needs that: a row leaves its local lease once another site has
// written it, but must not leave it because of a copy.
//
// Example: site A has a row on a lease, and stops sharing the table. B keeps its copy of the row, without the lease.
// When they share the table again, that copy returns to A with the same value, but under another stamp (the time and
// writer of a write). If it counted as B's write, the row would never expire.
//
// A site drops its records when it stops sharing a table. A row without a record has a special stamp: IsBeforeSharing.
// "table" is the shared table, and shared.Origin is this site's writer id.
internal readonly partial struct RowMerge
{
    /// <summary>Whether the merged row shows only the local write, or copies of it.</summary>
    /// <param name="local">The row before the merge.</param>
    private bool HasNothingFromOtherSites(RowVersions local, RowVersions result)
    {
        var newest = result.Newest!;
        var isSameWrite = newest.Stamp == local.Newest?.Stamp;

        if (!shared.Rules.RecognizesCopies || local.Newest is not { } localVersion)
        {
            return isSameWrite;
        }

        // A row that is merged by columns shows all its concurrent writes together. Any other shows only the newest.
        var isMergedByColumns = result.Merged is not null;
        return isMergedByColumns
            ? HasOnlyLocalWritesOrCopies(local, result, isSameWrite)
            : isSameWrite || IsCopyOf(localVersion, newest);
    }

    private bool IsCopyOf(RowVersion localVersion, RowVersion version) =>
        MayBeStampOfCopy(version.Stamp, localVersion.Stamp, shared.Origin)
        && version.Content.Span.SequenceEqual(localVersion.Content.Span);

    /// <summary>For a row that is merged by columns: whether the merge has added nothing but copies.</summary>
    private bool HasOnlyLocalWritesOrCopies(RowVersions local, RowVersions result, bool isNewestWriteLocal)
    {
        var before = SharedRows.ToMergedRow(local, table.Columns!);
        var after = result.Merged!;

        // Writes lists the concurrent writes that the row shows. If the only one is the local write, nothing was added.
        if (isNewestWriteLocal && after.Writes.Length == 1)
        {
            return true;
        }

        // Otherwise each added write must have the stamp of a copy, and the values must be unchanged. Sum columns are
        // not compared, because they add up when a row is merged with its copy.
        var localStamp = local.Newest!.Stamp;
        var localOrigin = shared.Origin;
        var addedWrites = after.Writes.Except(before.Writes);
        return addedWrites.All(write => MayBeStampOfCopy(write, localStamp, localOrigin))
            && after.IsSameExceptSums(before);
    }

    /// <summary>Whether a write has one of the two stamps that a returning copy of the local row can have.</summary>
    private static bool MayBeStampOfCopy(Stamp write, Stamp localStamp, ulong localOrigin)
    {
        // Usually both sites have stopped sharing, so the copy has lost its record too.
        if (SharedRows.IsBeforeSharing(write))
        {
            return true;
        }

        // If the other sites went on sharing among themselves, the copy still has this site's old stamp, and only the
        // local row has lost its record.
        return SharedRows.IsBeforeSharing(localStamp) && SiteNames.AreOfOneSite(write.Origin, localOrigin);
    }
}
