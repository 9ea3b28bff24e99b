using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part decides when the merged row
// expires. Merge calls ExpiriesOf before it combines the versions, and afterwards TryKeepLease and WithExpiredWrites.
//
// A site deletes a row when the lease that it is on ends. Leases are local, so a record carries an Expiry for each
// version instead. Expiries.OfRow gives that of the version which readers see. There are three kinds:
// - Never (IsNever): the row needs no lease.
// - A deadline (IsTimed), from a put with a TTL: the caller moves the row to a lease that ends then.
// - The end of a lease that a client has created. Only that client's site knows when it comes.
// The last kind needs care. For example, a client of site A puts a row on its lease, and site B then replaces the row.
// At A the row must leave the lease, or the lease's end would delete B's write.
internal readonly partial struct RowMerge
{
    /// <summary>In microseconds. A link applies nothing from a site whose clock is further ahead than this.</summary>
    private const long MaxClockLead = 60 * TimeSpan.MicrosecondsPerSecond;

    /// <summary>
    /// Whether a tombstone stands for a TTL or a lease that ran out, rather than for a delete or a revocation. Of two
    /// sites, either may expire a row first, and the readers at both must get an expiry.
    /// </summary>
    /// <param name="ofTombstone">The expiry that the record lists for it; never for a client's delete.</param>
    /// <param name="currentLease">The lease that the row is on; 0 for none.</param>
    private bool HasRunOut(Expiry ofTombstone, long currentLease)
    {
        if (ofTombstone.IsNever || ofTombstone.IsRevoked || ofTombstone == Expiry.RanOut)
        {
            return ofTombstone == Expiry.RanOut;
        }

        // The tombstone of a row that is merged by columns has no deadline, but the row's lease here has.
        var expiry =
            !ofTombstone.IsTimed && ExpiryLeases.Find(rows, currentLease) is { } lease
                ? ExpiryLeases.StoredExpiry(currentLease, lease)
                : ofTombstone;

        // A site below state version 11 does not mark a revocation, so only the time tells it from an expiry.
        return expiry.IsTimed && expiry.Deadline <= rows.Time + MaxClockLead;
    }

    /// <summary>
    /// The expiries of a stored row. If the record has none, as for a row from before the sharing or from older merge
    /// rules, the lease supplies them.
    /// </summary>
    private Expiries ExpiriesOf(SharedRecord stored, long lease)
    {
        // A record without versions has nothing to expire.
        if (!shared.Rules.ReplicatesExpiry || stored.Versions.Newest is not { } newest)
        {
            return stored.Expiries;
        }

        var recordHasExpiry = !stored.Expiries.OfRow(stored.Versions).IsNever;
        if (recordHasExpiry)
        {
            return stored.Expiries;
        }

        // At most one of these two is set. The other is "never", and adding that changes nothing.
        var deadline = ExpiryLeases.FindExpiryToSend(rows, lease);
        var clientLease = ExpiryLeases.OfLocalClientLease(rows, shared, lease);
        return stored.Expiries.With(newest.Stamp, deadline).WithRow(stored.Versions, clientLease);
    }

    /// <summary>
    /// Whether the row stays on a lease whose end only this site knows. If not, the caller chooses a lease by the
    /// merged expiry, which may be the same one.
    /// </summary>
    /// <param name="currentLease">The lease that the row is on; 0 for none.</param>
    /// <param name="local">The row before the merge.</param>
    /// <param name="expiries">The expiries of the merged row. A client's lease that is kept is added to them.</param>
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

        var isOnClientLease = !clientLease.IsNever;
        if (!isOnClientLease)
        {
            // This is the lease of a TTL. Normally the record has its deadline, so the result is false, and the caller
            // finds the lease by that deadline. But a record that older merge rules wrote has none. Such a row must
            // stay on its lease, or it would never expire. It leaves the lease only when another site writes it.
            var hasNoRecordedExpiry = expiryBefore.IsNever && expiryAfter.IsNever;
            return hasNoRecordedExpiry && HasNothingFromOtherSites(local, result);
        }

        // The row stays on a client's lease if the merged row still names it, as after another site's patch. It also
        // stays if the merge has brought neither a deadline nor a write from another site.
        var namesSameLease = expiryAfter == clientLease;
        var stays = namesSameLease || (!expiryAfter.IsTimed && HasNothingFromOtherSites(local, result));
        if (stays)
        {
            expiries = expiries.WithRow(result, clientLease);
        }

        return stays;
    }

    /// <summary>
    /// Adds the deadlines of the row's writes that have already expired. The record keeps listing them, so that such a
    /// write can return if another site has kept it alive.
    /// </summary>
    private Expiries WithExpiredWrites(Expiries expiries, RowVersions result, SharedRecord stored, SharedRecord remote)
    {
        if (!shared.Rules.RevivesExpiredWrites)
        {
            return expiries;
        }

        if (remote.IsResolution)
        {
            // A resolution is a local write that ends a conflict. If it does not expire, the list is dropped.
            return expiries.IsEmpty ? expiries : ExpiredWrites.AfterWrite(expiries, result, stored);
        }

        // In a row that is merged by columns, a keep-alive also applies to concurrent patches on the same lease. So
        // each write gets the latest deadline of its lease.
        var aligned = result.Merged is null ? expiries : expiries.AlignedByLease();
        return ExpiredWrites.AfterMerge(aligned, result, stored, remote);
    }
}
