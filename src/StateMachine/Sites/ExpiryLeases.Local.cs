using System.Globalization;
using System.Text;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine.Sites;

// A shared row arrives from another site with an Expiry, which says when it ends. But a site removes rows on time only
// by its own leases: each is a row of $leases, and deletes the rows that are on it when it ends. This part of
// ExpiryLeases finds, creates and renews the lease for an expiry, when the row is merged. Without such a lease, the row
// would not expire here on time. There are two kinds:
// - A timed lease ends at the expiry's deadline.
// - A proxy lease stands for a client's lease at another site (IsOnClientLease), and never ends by itself.
// An expiry's SharedId identifies its lease at all sites. StoredExpiry, in the other part, reads the expiry back from a
// lease. The local ids start at 2^52, far above those of ordinary leases, which derive from revisions. They stay below
// 2^53, so that JavaScript clients can still represent them exactly.
public static partial class ExpiryLeases
{
    /// <summary>The lowest local id of a lease that enforces a replicated deadline.</summary>
    private const long FirstTimedId = 1L << 52;

    /// <summary>Over how many ids those leases are spread.</summary>
    private const long TimedIdCount = FirstTimedId / 2;

    /// <summary>Proxy leases have their own range of ids, so that a scan for them reads few others.</summary>
    private const long FirstProxyId = FirstTimedId + TimedIdCount;

    /// <summary>Over how many ids the proxy leases are spread.</summary>
    private const long ProxyIdCount = FirstTimedId / 4;

    /// <summary>More than <see cref="ProxyIdCount"/>, because a proxy moves up if its id is taken.</summary>
    private const long ScannedProxyIdCount = FirstTimedId / 3;

    /// <summary>The proxy leases in a view, each with the revision that created it.</summary>
    public static IEnumerable<(long Id, long Created, Expiry Expiry)> Proxies(IRowReader view)
    {
        var keys = new KeyRange(LeaseRecord.KeyOf(FirstProxyId), LeaseRecord.KeyOf(FirstProxyId + ScannedProxyIdCount));
        foreach (var row in view.Range(SystemTables.Leases, keys, view.Position.Revision))
        {
            var id = LeaseRecord.IdOf(row.Key.Span);

            // Keys are ids as decimal text, so the range also has shorter ids that start with the same digits.
            if (id < FirstProxyId)
            {
                continue;
            }

            var expiry = StoredExpiry(id, LeaseRecord.Read(row.Value.Span));
            if (expiry.IsOnClientLease)
            {
                yield return (id, row.Created, expiry);
            }
        }
    }

    /// <summary>
    /// Why a transaction may not put a row on a proxy lease; null if it may. The end of a client's lease arrives only
    /// as deletes of the rows that its site has, so a row of any other table would outlive it.
    /// </summary>
    internal static string? RejectProxyUse(Overlay rows, SharedTables shared)
    {
        if (shared.LocalSiteName is null)
        {
            return null;
        }

        foreach (var row in rows.Changes)
        {
            var id = row.Metadata.Lease;
            var isOfClientsTable = row.Id.Table[0] != '$';
            if (
                id >= FirstProxyId
                && id != row.Before.Lease
                && isOfClientsTable
                && Find(rows, id) is { } lease
                && StoredExpiry(id, lease) is { IsOnClientLease: true } expiry
                && !IsSharedWith(shared.Find(row.Id.Table), expiry.LeaseSite)
            )
            {
                return string.Create(
                    NumberFormatInfo.InvariantInfo,
                    $"the lease {id} belongs to a site that does not share the table "
                        + $"{Encoding.UTF8.GetString(row.Id.Table)}: use a lease of this site; nothing changed"
                );
            }
        }

        return null;

        static bool IsSharedWith(SharedTable? table, ulong siteHash) =>
            table is not null && table.Sites.Any(site => SiteNames.HashOf(site) == siteHash);
    }

    /// <summary>Finds or creates this site's lease for an expiry, and extends it to the deadline.</summary>
    /// <param name="currentLease">The lease that the row is on; 0 for none.</param>
    /// <returns>Its id; 0 for never.</returns>
    internal static long FindOrCreate(Overlay rows, Expiry expiry, long currentLease)
    {
        if (expiry.IsNever)
        {
            return 0;
        }

        // If the row is already on the lease for this expiry, it stays there.
        if (TryRenew(rows, currentLease, expiry))
        {
            return currentLease;
        }

        // Derive a local id from the shared one, so that rows with the same expiry find the same lease. If the id
        // belongs to another lease, or its lease has the maximum number of rows, try the next id.
        var firstCandidate = expiry.IsOnClientLease
            ? FirstProxyId + (expiry.SharedId % ProxyIdCount)
            : FirstTimedId + (expiry.SharedId % TimedIdCount);
        for (var id = firstCandidate; ; id++)
        {
            // The leader may be ending a left-over lease. That spares a new one, which has another creation revision.
            if (LeftOverLeases.Has(rows, id))
            {
                rows.Delete(SystemTables.Leases, LeaseRecord.KeyOf(id));
            }

            if (!rows.GetMetadata(SystemTables.Leases, LeaseRecord.KeyOf(id)).Exists)
            {
                Create(rows, id, expiry);
                return id;
            }

            if (rows.Lists.CountOf(id) < LeaseRecord.MaximumRows && TryRenew(rows, id, expiry))
            {
                return id;
            }
        }
    }

    /// <summary>Extends a lease to at least a deadline. It keeps its id and its rows.</summary>
    /// <returns>False if the expiry belongs to another lease.</returns>
    internal static bool TryRenew(Overlay rows, long id, Expiry expiry)
    {
        // A missing lease gives Never, whose shared id is 0.
        var current = Find(rows, id) is { } lease ? StoredExpiry(id, lease) : Expiry.Never;
        if (current.SharedId != expiry.SharedId)
        {
            return false;
        }

        if (current.Deadline != expiry.Deadline)
        {
            // The later of the two deadlines must reach the records of all rows on this lease, because only records are
            // replicated. The end of the transaction does that for the leases in this list.
            (rows.RenewedLeases ??= []).Add(id);
        }

        if (current.Deadline < expiry.Deadline)
        {
            // Delete and recreate the lease's row, which changes its creation revision. The leader may already have
            // proposed to expire the lease at its old deadline, and that proposal then no longer matches it.
            rows.Delete(SystemTables.Leases, LeaseRecord.KeyOf(id));
            Create(rows, id, expiry);
        }

        return true;
    }

    private static void Create(Overlay rows, long id, Expiry expiry) =>
        LeaseRules.Create(
            rows,
            id,
            new LeaseRecord(expiry.TtlMs, Implicit: true, expiry.RenewedAt) { SharedId = expiry.SharedId }
        );
}
