using System.Buffers.Binary;
using System.IO.Hashing;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Translates between leases, which delete rows at one site, and the <see cref="Expiry"/> that is replicated with a
/// shared row. Leases themselves are not replicated, so without this a row would stay at the other sites for as long as
/// its own site is unreachable. This file is the first step, at the sender: from a lease to its expiry.
/// <c>ExpiryLeases.Local.cs</c> is the second, at the receiver: it finds, creates and renews the local lease for an
/// expiry. <c>RowExpiry</c> is the third, when that lease ends.
/// </summary>
/// <remarks>
/// A shared row can be on three kinds of leases:
/// <code>
/// kind            created by                                    Implicit  its expiry
/// timed lease     a put with a TTL, here or at another site     true      the deadline Created + TTL (IsTimed)
/// client's lease  a client of this site                         false     names this site (IsOnClientLease)
/// proxy lease     a row on a client's lease of another site     true      names that site (IsOnClientLease)
/// </code>
/// Example: a put with a TTL at site A creates a timed lease there. Its deadline travels with the row, and B creates a
/// timed lease with the same deadline. If instead a client of A puts the row on its own lease, no deadline is known.
/// Then B puts the row on a proxy lease, which never expires by itself. A lease has a different local id at each site,
/// and one shared id at all of them.
/// <para>
/// A keep-alive normally stays in the leader's memory. Only for shared rows does it go through the log, which stores
/// the lease again, with the new deadline and a <c>SharedId</c>. So a lease without a <c>SharedId</c> may live longer
/// than it says. If it says 10:05 and still exists at 10:06, <see cref="StoredExpiry"/> returns 10:05, but
/// <see cref="ExpiryToSend"/> returns "never", because its real deadline is unknown.
/// </para>
/// <para>Times are in microseconds since 1970.</para>
/// </remarks>
public static partial class ExpiryLeases
{
    /// <summary>What <c>TimeLeft</c> returns for a proxy lease.</summary>
    public const long Unlimited = long.MaxValue;

    /// <summary>The lowest shared id of a lease. 0 means none, and 1 is the id of <c>Expiry.Final</c>.</summary>
    private const long MinSharedId = 2;

    /// <summary>
    /// The expiry that is stored in a timed or a proxy lease, even if it is past. A client's lease stores none, so the
    /// result is "never"; see <see cref="OfClientLease"/>.
    /// </summary>
    public static Expiry StoredExpiry(long id, LeaseRecord lease)
    {
        if (!lease.Implicit)
        {
            return Expiry.Never;
        }

        // Created is the time of the lease's creation, or of its last keep-alive in the log. A proxy lease has no real
        // deadline: its Created is chosen so that this sum gives the special value by which an Expiry names a site.
        var deadline = Math.Min(lease.Created + (Expiry.MicrosPerMs * lease.TtlMs), Expiry.MaxDeadline);
        return new Expiry(deadline, lease.TtlMs, SharedIdOf(id, lease));
    }

    /// <summary>The expiry to send to the other sites with a row on a lease; never if its end is unknown.</summary>
    /// <remarks>With "never", the other sites keep the row until its expiry arrives as a delete.</remarks>
    public static Expiry ExpiryToSend(long id, LeaseRecord lease, long now)
    {
        var expiry = StoredExpiry(id, lease);
        var hasKeepAlivesInLog = lease.SharedId != 0;
        return hasKeepAlivesInLog || expiry.Deadline > now ? expiry : Expiry.Never;
    }

    /// <summary>
    /// The expiry of the rows on a lease that a client of a site has created; never for other leases.
    /// </summary>
    public static Expiry OfClientLease(string site, long id, LeaseRecord lease) =>
        lease.Implicit ? Expiry.Never : Expiry.OfClientLease(site, lease.TtlMs, SharedIdOf(id, lease));

    /// <summary>The milliseconds until a lease that other sites know ends; 0 or less if it is overdue.</summary>
    /// <remarks>
    /// The result is at most one TTL. A site whose log's time is ahead of its clock sets deadlines in the far future,
    /// and its rows would otherwise stay here long after the keep-alives have ended.
    /// </remarks>
    internal static long TimeLeft(long id, LeaseRecord lease, long now)
    {
        var expiry = StoredExpiry(id, lease);
        if (expiry.IsOnClientLease)
        {
            // This is a proxy lease. Only the site of the client's lease knows when it ends.
            return Unlimited;
        }

        var roundedUpMs = (expiry.Deadline - now + (Expiry.MicrosPerMs - 1)) / Expiry.MicrosPerMs;
        return Math.Min(roundedUpMs, lease.TtlMs);
    }

    /// <summary>
    /// The expiry of the rows on a lease that a client of this site has created.
    /// </summary>
    internal static Expiry OfLocalClientLease(Overlay rows, SharedTables shared, long id) =>
        shared.Rules.ReplicatesClientLeases && Find(rows, id) is { } lease
            ? OfClientLease(shared.LocalSiteName!, id, lease)
            : Expiry.Never;

    /// <summary>Looks up a lease, and returns its <see cref="ExpiryToSend"/>; never if there is none.</summary>
    internal static Expiry FindExpiryToSend(Overlay rows, long id) =>
        Find(rows, id) is { } lease ? ExpiryToSend(id, lease, rows.Time) : Expiry.Never;

    /// <summary>The expiry to record for a local write of a row.</summary>
    /// <param name="id">The lease that the row is on now; 0 for none.</param>
    internal static Expiry ExpiryOfWrite(Overlay rows, SharedTables shared, long id, byte[] recordKey)
    {
        if (Find(rows, id) is not { Implicit: true } lease)
        {
            // The row is on a client's lease, or on none, for which this returns never.
            return OfLocalClientLease(rows, shared, id);
        }

        var expiry = ExpiryToSend(id, lease, rows.Time);

        // For an implicit lease, "never" means that it has outlived its stored deadline.
        var isOverdue = expiry.IsNever;
        return isOverdue ? FindOverdueExpiryInRecord(rows, id, lease, recordKey) ?? expiry : expiry;
    }

    /// <summary>
    /// For a lease that is past its stored deadline: returns that expiry if the row's record already has it, and
    /// otherwise null.
    /// </summary>
    /// <remarks>
    /// Such a lease need not have been kept alive: the leader may just not have ended it yet. For example, the deadline
    /// is 12:00:00, a write arrives 50 ms later, and the leader ends the lease after 100 ms. The write must keep the
    /// deadline. Recording "never" would make a row that is merged by columns last forever.
    /// </remarks>
    private static Expiry? FindOverdueExpiryInRecord(Overlay rows, long id, LeaseRecord lease, byte[] recordKey)
    {
        if (rows.Find(SystemTables.Versions, recordKey) is not { } stored)
        {
            return null;
        }

        var overdue = StoredExpiry(id, lease);
        return SharedRecord.ExpiriesOf(stored.Value.Span).Has(overdue) ? overdue : null;
    }

    /// <summary>
    /// The leases in a view whose deadlines are replicated with shared rows. Their keep-alives are in the log, so a new
    /// leader knows when they end. In the result, <c>Created</c> is not a time, but the revision that created the
    /// lease.
    /// </summary>
    public static IEnumerable<(long Id, long Created, long Deadline)> WithReplicatedDeadline(IRowReader view)
    {
        if (!SharedRows.RulesOf(view).ReplicatesExpiry)
        {
            yield break;
        }

        var shared = ReadSharedTables(view);
        if (!shared.Any)
        {
            yield break;
        }

        foreach (var (id, created, lease) in LeaseRecord.All(view))
        {
            var expiry = StoredExpiry(id, lease);
            if (
                expiry.IsTimed
                && view.RowsOfLease(id).Any(row => HasDeadlineInRecord(view, shared, row, expiry.Deadline))
            )
            {
                yield return (id, created, expiry.Deadline);
            }
        }
    }

    /// <summary>
    /// Returns a test for leases whose end is stamped with this site's id, as that of a row with merged columns is. A
    /// restored site must first have its new id.
    /// </summary>
    public static Func<long, bool> NeedsSiteIdToEnd(IRowReader view)
    {
        var shared = ReadSharedTables(view);
        var isAlwaysStamped = !SharedRows.RulesOf(view).ReplicatesExpiry;
        return id =>
            shared.Any
            && view.RowsOfLease(id)
                .Any(row => shared.Find(row.Table) is { } table && (isAlwaysStamped || table.MergesByColumns));
    }

    internal static LeaseRecord? Find(Overlay rows, long id) =>
        id > 0 && !LeftOverLeases.Has(rows, id) && rows.Find(SystemTables.Leases, LeaseRecord.KeyOf(id)) is { } row
            ? LeaseRecord.Read(row.Value.Span)
            : null;

    /// <summary>Whether a row was removed by the end of its lease, rather than by a writer.</summary>
    internal static bool WasRemovedByLease(Overlay rows, OverlayRow row)
    {
        // Before is the row's metadata before the running transaction, and Metadata is its metadata now.
        var lease = row.Before.Lease;
        if (row.Metadata.Exists || lease <= 0)
        {
            return false;
        }

        // A lease with many rows ends in steps (Operation.TrimLease), and exists until the last one.
        return lease == rows.TrimmedLease || !rows.GetMetadata(SystemTables.Leases, LeaseRecord.KeyOf(lease)).Exists;
    }

    // A reader of a view is not the applying thread, so it can't use that thread's cache of shared tables.
    private static SharedTables ReadSharedTables(IRowReader view)
    {
        var shared = new SharedTables();
        foreach (var table in view.Range(SystemTables.Tables, KeyRange.All, view.Position.Revision))
        {
            shared.OnTableChanged(table.Key.Span, table.Value.Span);
        }

        return shared;
    }

    /// <summary>
    /// The id of a lease at all sites: a hash of its local id, creation time and TTL, unless it has one already. The
    /// deadline alone would not do, because all puts in one entry have the same time.
    /// </summary>
    private static long SharedIdOf(long id, LeaseRecord lease)
    {
        if (lease.SharedId != 0)
        {
            return lease.SharedId;
        }

        Span<byte> bytes = stackalloc byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, id);
        BinaryPrimitives.WriteInt64LittleEndian(bytes[sizeof(long)..], lease.Created);
        var nonNegativeHash = (long)(XxHash3.HashToUInt64(bytes, seed: lease.TtlMs) >> 1);
        return Math.Max(MinSharedId, nonNegativeHash);
    }

    /// <summary>
    /// Whether a row's record has this deadline, which shows that the lease's keep-alives are in the log. A row from
    /// before the sharing has no record, and its lease may have been kept alive outside the log.
    /// </summary>
    private static bool HasDeadlineInRecord(IRowReader view, SharedTables shared, RowName row, long deadline)
    {
        if (shared.Find(row.Table) is null)
        {
            // The table is not shared. Of those, only $conflicts counts: the entry for a row with several concurrent
            // versions is on the lease of one of them, whose deadline is replicated.
            return row.Table == SystemTables.Conflicts;
        }

        var recordKey = SharedRows.RecordKeyOf(row.Table, row.Key.Span);
        if (view.Get(SystemTables.Versions, recordKey, view.Position.Revision) is not { } stored)
        {
            return false;
        }

        var record = SharedRecord.Read(stored.Value);
        return record.Expiries.OfRow(record.Versions).Deadline == deadline;
    }
}
