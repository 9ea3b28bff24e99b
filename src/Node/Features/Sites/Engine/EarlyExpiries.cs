using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Keeps other sites from expiring a row that a client has kept alive here before its table was shared. The keep-alives
/// of an unshared row with a TTL stay in the leader's memory, so the other sites learn only its original deadline.
/// </summary>
/// <remarks>
/// Example: a row is put at site A at 10:00 with a TTL of five minutes, and kept alive at 10:04. Then the table is
/// shared, and B copies the row with the deadline 10:05. Unless A renews the lease through the log, which replicates
/// the new deadline, B expires the row at 10:05, and sends A a tombstone.
/// <para>
/// A row with a TTL is on a lease, which a keep-alive renews. The link that pulls the other site's changes renews such
/// leases at two points: when it starts a table's initial copy, and when such a tombstone arrives.
/// </para>
/// </remarks>
internal static class EarlyExpiries
{
    /// <summary>The usual bound on another site's clock offset, in microseconds. An alert fires beyond it.</summary>
    private const long UsualClockOffset = 1_000_000;

    /// <summary>
    /// At the start of an initial copy: renews the leases of these tables' rows that were kept alive only in memory.
    /// This leader knows which keep-alives it has received itself. Those of earlier leaders it must assume.
    /// </summary>
    public static Task RenewKeptAliveAsync(LocalSite local, IEnumerable<LinkedTable> tables, CancellationToken stop)
    {
        using var rows = local.Store.Read();
        var sharingStarts = tables.ToDictionary(
            static table => table.Local.Name,
            table => StartOfSharing(rows, table.Local),
            StringComparer.Ordinal
        );
        var leasesToRenew = new List<long>();
        foreach (var (id, createdRevision, lease) in LeaseRecord.All(rows))
        {
            if (IsRenewedOnlyInMemory(lease) && NeedsRenewal(local, rows, id, createdRevision, lease, sharingStarts))
            {
                leasesToRenew.Add(id);
            }
        }

        return SharedLeases.RenewAsync(local, leasesToRenew, stop);
    }

    /// <summary>
    /// When another site's record arrives: returns the row's lease if the record expires the row too early; otherwise
    /// 0. The caller renews that lease before it merges the record, which keeps the row.
    /// </summary>
    public static long FindLeaseExpiredEarly(LocalSite local, IRowReader rows, Table table, SharedRecord incoming)
    {
        var revision = rows.Position.Revision;
        // Only the tombstone of an expiry can come too early. A value or a client's delete is merged as it is.
        if (!incoming.Expiries.IsExpiredVersion(incoming.Versions.Newest!))
        {
            return 0;
        }

        // The row must be on a lease (0 is none), for which this leader has received a keep-alive.
        var id = rows.Get(table.Name, incoming.Key.Span, revision)?.Lease ?? 0;
        if (id <= 0 || !local.IsKeptAlive(id))
        {
            return 0;
        }

        // If the lease's keep-alives go through the log, they reach the other site anyway.
        var lease = LeaseRecord.Read(rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision)!.Value.Span);
        if (!IsRenewedOnlyInMemory(lease))
        {
            return 0;
        }

        // A revoked lease leaves the same tombstone as an expired one, so the time of arrival must tell them apart.
        // With an original deadline of 10:05:00, an arrival from 10:04:59 on is an expiry, because the other site's
        // clock may be a second ahead. One at 10:02 means that a client there has revoked the lease, so the row goes.
        var originalDeadline = ExpiryLeases.StoredExpiry(id, lease).Deadline;
        var isExpiry = originalDeadline <= local.Now + UsualClockOffset;
        return isExpiry ? id : 0;
    }

    /// <summary>The revision and time at which a table was shared; null if the history does not have them.</summary>
    private static LinkPosition? StartOfSharing(IRowReader rows, Table table)
    {
        var lastUnsharedRevision = table.Definition.Sharing.Since;
        return LinkPosition.Of(rows, lastUnsharedRevision + 1);
    }

    /// <summary>
    /// Whether a lease has a row in one of the tables that are about to be copied, and may have been kept alive.
    /// </summary>
    /// <param name="sharingStarts">For each of those tables, when it was shared.</param>
    private static bool NeedsRenewal(
        LocalSite local,
        IRowReader rows,
        long id,
        long createdRevision,
        LeaseRecord lease,
        Dictionary<string, LinkPosition?> sharingStarts
    )
    {
        if (local.IsKeptAlive(id))
        {
            // This leader has received a keep-alive itself.
            return rows.RowsOfLease(id).Any(row => sharingStarts.ContainsKey(row.Table));
        }

        // This check reads none of the lease's rows, and rules out most leases.
        if (!sharingStarts.Values.Any(MayBeKeptAliveBefore))
        {
            return false;
        }

        return rows.RowsOfLease(id)
            .Any(row => sharingStarts.TryGetValue(row.Table, out var start) && MayBeKeptAliveBefore(start));

        bool MayBeKeptAliveBefore(LinkPosition? sharingStart) =>
            MayEarlierLeaderHaveRenewed(local, rows, lease, createdRevision, sharingStart);
    }

    /// <summary>
    /// Whether a put with a TTL has created the lease, and its deadline is not replicated yet: it has no shared id.
    /// </summary>
    private static bool IsRenewedOnlyInMemory(LeaseRecord lease) => lease is { Implicit: true, SharedId: 0 };

    /// <summary>
    /// Whether an earlier leader may have received keep-alives for a lease before a sharing started. This leader can't
    /// know, so it assumes that there were some.
    /// </summary>
    private static bool MayEarlierLeaderHaveRenewed(
        LocalSite local,
        IRowReader rows,
        LeaseRecord lease,
        long createdRevision,
        LinkPosition? sharingStart
    )
    {
        // Only a lease that is known to be older than the sharing can have keep-alives from before it.
        if (sharingStart is null || createdRevision >= sharingStart.Revision)
        {
            return false;
        }

        // The lease's original deadline is at most one TTL after the start of the sharing. Later than that, the other
        // sites have already expired its rows, and a renewal would only bring them back.
        var isWithinOneTtl = local.Now < sharingStart.Time + (TimeSpan.MicrosecondsPerMillisecond * lease.TtlMs);
        return isWithinOneTtl && IsOfEarlierLeader(local, rows, createdRevision);
    }

    // Whether a revision was written before this node's term as the leader.
    private static bool IsOfEarlierLeader(LocalSite local, IRowReader rows, long revision)
    {
        if (revision >= rows.OldestRevision)
        {
            using var iterator = rows.Changes(new ChangePosition(revision));
            return iterator.NextTransaction() && iterator.Term < local.Consensus.LedTerm;
        }

        // A compacted revision has no known Raft term. LeaderSince is what this node had applied when it became the
        // leader. That is less exact, because a new leader still applies entries of earlier terms.
        return revision <= local.LeaderSince;
    }
}
