using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part decides when the merged row
// expires, and whether it stays on the lease that it is on. A lease deletes its rows when it ends. MergeAndStore calls
// ExpiriesOf before it merges the versions, and afterwards TryKeepLease and then WithExpiredWrites.
//
// An Expiry is one of three things: never (IsNever), a deadline that all sites know (IsTimed), or the end of a client's
// lease, which only that lease's site knows. Expiries maps each version to its Expiry, and OfRow gives that of the row
// which readers see. A deadline needs no care here: the caller moves the row to a lease that ends then. The hard case
// is a lease whose end only this site knows. The row must leave it once another site's write is part of the row.
// Example: a client of site A puts a row on its lease, and B then replaces the row. The lease's end must not remove it.
//
// UsesRulesV2 and UsesRulesV3 are false only under older merge rules, whose log entries must keep their exact effect.
internal readonly partial struct RowMerge
{
    /// <summary>
    /// The expiries of a stored row. If the record has none, as for a row from before the sharing or from older merge
    /// rules, the lease supplies them.
    /// </summary>
    private Expiries ExpiriesOf(SharedRecord stored, long lease)
    {
        // Before version 2 of the merge rules, no expiry is replicated. A record without versions has nothing to
        // expire.
        if (!shared.UsesRulesV2 || stored.Versions.Newest is not { } newest)
        {
            return stored.Expiries;
        }

        var recordHasExpiry = !stored.Expiries.OfRow(stored.Versions).IsNever;
        if (recordHasExpiry)
        {
            return stored.Expiries;
        }

        // The lease is either that of a put with a TTL, or a client's. So at most one of these two has an expiry. The
        // other is "never", which adds nothing. With lists one stamp, and WithRow each write of a merged row.
        var deadline = ExpiryLeases.FindExpiryToSend(rows, lease);
        var clientLease = ExpiryLeases.OfLocalClientLease(rows, shared, lease);
        return stored.Expiries.With(newest.Stamp, deadline).WithRow(stored.Versions, clientLease);
    }

    /// <summary>Whether the row stays on its lease. If so, a client's lease is recorded in its expiries.</summary>
    /// <remarks>
    /// If it does not stay, the caller chooses a lease by the merged expiry, which may be the same one. The cases:
    /// <list type="number">
    /// <item>The row has no lease, or is deleted: there is nothing to keep.</item>
    /// <item>The lease is not known as a client's. Normally it is that of a TTL, so the row has a deadline, and the
    /// caller chooses. But older merge rules record no expiry for a lease. So a row with none both before and after the
    /// merge stays, unless it has got a write from another site.</item>
    /// <item>It is a client's lease. The row stays if the merged row names it, as after another site's patch. It also
    /// stays if the merge has brought neither a deadline nor a write from another site.</item>
    /// </list>
    /// </remarks>
    /// <param name="currentLease">The lease that the row is on; 0 for none.</param>
    /// <param name="local">The row before the merge.</param>
    /// <param name="result">The merged row.</param>
    /// <param name="expiries">The expiries of the merged row.</param>
    private bool TryKeepLease(
        long currentLease,
        RowVersions local,
        Expiries localExpiries,
        RowVersions result,
        ref Expiries expiries
    )
    {
        var clientLease = ExpiryLeases.OfLocalClientLease(rows, shared, currentLease);
        var isDeleted = result.Newest is not { IsDelete: false };
        if (currentLease == 0 || isDeleted)
        {
            return false;
        }

        var expiryBefore = localExpiries.OfRow(local);
        var expiryAfter = expiries.OfRow(result);

        // Case 2. clientLease is "never" for the lease of a put with a TTL, and for all leases before version 3 of the
        // rules.
        var isOnClientLease = !clientLease.IsNever;
        if (!isOnClientLease)
        {
            var isEndKnownOnlyHere = expiryBefore.IsNever && expiryAfter.IsNever;
            return isEndKnownOnlyHere && HasNothingFromOtherSites(local, result);
        }

        // Case 3. Another site's patch keeps the row's lease, so the merged row then names this very lease.
        var namesSameLease = expiryAfter == clientLease;
        var hasDeadline = expiryAfter.IsTimed;
        if (namesSameLease || (!hasDeadline && HasNothingFromOtherSites(local, result)))
        {
            expiries = expiries.WithRow(result, clientLease);
            return true;
        }

        return false;
    }

    /// <summary>Whether the end of the row's lease would remove nothing that another site has merged in.</summary>
    /// <remarks>
    /// A mere copy of the local row counts as nothing. Example: site A stops sharing a table, and B keeps its copy of
    /// A's row, without the lease. When they share the table again, that copy returns to A under another stamp.
    /// </remarks>
    private bool HasNothingFromOtherSites(RowVersions local, RowVersions result)
    {
        var newest = result.Newest!;
        var isSameWrite = newest.Stamp == local.Newest?.Stamp;
        // Copies are recognized only from version 2 of the merge rules on, and only if there is a local version.
        if (!shared.UsesRulesV2 || local.Newest is not { } localVersion)
        {
            return isSameWrite;
        }

        // A row that is merged by columns shows all its concurrent writes together. Any other shows only the newest.
        return result.Merged is not null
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

        // Otherwise each added write must have the stamp of a copy, and the values must be unchanged. Sums are not
        // compared, because they add up when a row is merged with its copy.
        var localStamp = local.Newest!.Stamp;
        var localOrigin = shared.Origin;
        var addedWrites = after.Writes.Except(before.Writes);
        return addedWrites.All(write => MayBeStampOfCopy(write, localStamp, localOrigin))
            && after.IsSameExceptSums(before);
    }

    /// <summary>Whether a write has one of the two stamps that a returning copy of the local row can have.</summary>
    private static bool MayBeStampOfCopy(Stamp write, Stamp localStamp, ulong localOrigin)
    {
        // Usually both sites drop their records with the sharing, so the copy counts as a row from before the sharing.
        if (SharedRows.IsBeforeSharing(write))
        {
            return true;
        }

        // If the other sites went on sharing among themselves, the copy still has this site's old stamp. It is the
        // local row that has lost its record.
        return SharedRows.IsBeforeSharing(localStamp) && SiteNames.AreOfOneSite(write.Origin, localOrigin);
    }

    /// <summary>
    /// Adds the deadlines of the row's writes that have already expired. The record keeps listing them, so that such a
    /// write can return if another site has kept it alive.
    /// </summary>
    private Expiries WithExpiredWrites(Expiries expiries, RowVersions result, SharedRecord stored, SharedRecord remote)
    {
        if (!shared.UsesRulesV3)
        {
            return expiries;
        }

        if (remote.IsResolution)
        {
            // A resolution is a local write. As after any other, a row that does not expire drops the list.
            return expiries.IsEmpty ? expiries : ExpiredWrites.AfterWrite(expiries, result, stored);
        }

        // In a row that is merged by columns, a keep-alive also applies to concurrent patches on the same lease. So
        // each write gets the latest deadline of its lease.
        var aligned = result.Merged is null ? expiries : expiries.AlignedByLease();
        return ExpiredWrites.AfterMerge(aligned, result, stored, remote);
    }
}
