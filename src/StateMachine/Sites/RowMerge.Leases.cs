using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// Decides when a row expires after a merge. A replicated deadline needs no care: it comes with the version, and
// ExpiryLeases finds a lease for it. The hard case is a row on a lease whose end only this site knows, such as a
// client's lease. That end removes the row, so the row must leave the lease once another site's write is part of it.
// Example: a client of site A puts a row on its lease, and B then replaces the row. The lease's end must not remove it.
//
// An expiry is never (IsNever), a deadline (IsTimed), or the end of a client's lease. OfRow is that of the visible row.
internal readonly partial struct RowMerge
{
    /// <summary>
    /// The expiries of a stored row. A row from before the sharing has none in its record, so its lease supplies them.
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

        // The lease is either implicit or a client's. The call for the other kind returns "never", which adds nothing.
        return stored
            .Expiries.With(newest.Stamp, ExpiryLeases.ExpiryOf(rows, lease))
            .WithRow(stored.Versions, ExpiryLeases.OfLocalClientLease(rows, shared, lease));
    }

    /// <summary>Whether the row stays on its lease. If so, a client's lease is recorded in its expiries.</summary>
    /// <param name="currentLease">The lease that the row is on; 0 for none.</param>
    /// <param name="local">The row before the merge.</param>
    /// <param name="localExpiries">Its expiries.</param>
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
        // This is "never" for an implicit lease, and for every lease before version 3 of the merge rules.
        var clientLease = ExpiryLeases.OfLocalClientLease(rows, shared, currentLease);
        if (currentLease == 0 || result.Newest is not { IsDelete: false })
        {
            return false;
        }

        var before = localExpiries.OfRow(local);
        var after = expiries.OfRow(result);
        bool keepsLease;
        if (clientLease.IsNever)
        {
            // The lease is implicit, or the merge rules are older. If the row has or gets an expiry, the caller finds
            // its lease by that, which may be the same one. Without any, the lease's end is known only here, so the row
            // stays unless another site has added to it.
            keepsLease = before.IsNever && after.IsNever && HasNothingFromOtherSites(local, result);
        }
        else
        {
            // The row stays if the merged row names this very lease, as after another site's patch, which keeps the
            // row's lease. It also stays if it got no deadline and nothing from another site.
            keepsLease = after == clientLease || (!after.IsTimed && HasNothingFromOtherSites(local, result));
        }

        if (keepsLease)
        {
            // This adds nothing if clientLease is "never".
            expiries = expiries.WithRow(result, clientLease);
        }

        return keepsLease;
    }

    /// <summary>Whether the end of the row's lease would remove nothing that another site has merged in.</summary>
    /// <remarks>
    /// A mere copy of the local row counts as nothing. Example: site A stops sharing a table, and B keeps its copy of
    /// A's row, without the lease. When they share the table again, that copy returns to A under another stamp.
    /// </remarks>
    private bool HasNothingFromOtherSites(RowVersions local, RowVersions result)
    {
        var isSameWrite = result.Newest!.Stamp == local.Newest?.Stamp;
        // Copies are recognized only from version 2 of the merge rules on, and only if there is a local version.
        if (!shared.UsesRulesV2 || local.Newest is null)
        {
            return isSameWrite;
        }

        // A copy has one of two stamps. Usually it is that of a row from before the sharing. But if the other sites
        // went on sharing among themselves, it still has this site's old stamp, while the local row has lost its record
        // and so counts as from before the sharing.
        var isLocalFromBeforeSharing = SharedRows.IsBeforeSharing(local.Newest.Stamp);
        // A local function in a struct can't capture the struct's parameters.
        var localOrigin = shared.Origin;
        bool MayBeCopy(Stamp write) =>
            SharedRows.IsBeforeSharing(write)
            || (isLocalFromBeforeSharing && SiteNames.AreOfOneSite(write.Origin, localOrigin));

        // A row that is not merged by columns shows only its newest write.
        if (result.Merged is not { } merged)
        {
            return isSameWrite
                || (
                    MayBeCopy(result.Newest.Stamp)
                    && result.Newest.Content.Span.SequenceEqual(local.Newest.Content.Span)
                );
        }

        // A merged row also shows its older concurrent writes, so each of them must be checked.
        var before = SharedRows.ToMergedRow(local, table.Columns!);
        if (isSameWrite && merged.Writes.Length == 1)
        {
            return true;
        }

        // Each write that the merge has added must look like a copy, and the values must be unchanged. Sums are not
        // compared, because they add up when a row is merged with its copy.
        return merged.Writes.Except(before.Writes).All(MayBeCopy) && merged.IsSameExceptSums(before);
    }

    /// <summary>Adds the row's <see cref="ExpiredWrites"/>, so that a keep-alive can still revive them.</summary>
    private Expiries WithExpiredWrites(Expiries expiries, RowVersions result, SharedRecord stored, SharedRecord remote)
    {
        // Records list expired writes only from version 3 of the merge rules on.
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
