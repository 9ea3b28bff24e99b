using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Sites;

/// <summary>Keeps the other sites from ending shared rows whose time to live is renewed here.</summary>
internal static class SharedLeases
{
    /// <summary>How far another site's clock is ahead before an alert says so, in microseconds.</summary>
    private const long UsualClockOffset = 1_000_000;

    /// <summary>
    /// The transaction that moves the deadline of the shared rows on a lease that a put has made. It is null for other
    /// leases, which cost no entry.
    /// </summary>
    public static byte[]? RenewalOf(IStateMachine store, Definitions definitions, long id)
    {
        using var rows = store.Read();
        return IsShared(rows, definitions, id)
            ? EntryCodec.EncodeTransaction(Transaction.Of(new Operation.RenewExpiry(id)))
            : null;
    }

    /// <summary>
    /// The lease of a row that another site has ended too early; 0 for none. Keep-alives before the sharing are not in
    /// the log, so that site knew only the first deadline. A renewal before the merge keeps the row.
    /// </summary>
    public static long EndedEarly(LocalSite local, IRowReader rows, Table table, SharedRecord theirs)
    {
        var revision = rows.Position.Revision;
        if (!theirs.Expiries.HasEnded(theirs.Versions.Newest!)
            || rows.Get(table.Name, theirs.Key.Span, revision)?.Lease is not (> 0 and var id)
            || !local.IsKeptAlive(id))
        {
            return 0;
        }

        // Long before the first deadline, the end is a revocation.
        var lease = LeaseRecord.Read(rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision)!.Value.Span);
        return lease is { Implicit: true, SharedId: 0 }
            && ExpiryLeases.ExpiryOf(id, lease).Deadline <= local.Now + UsualClockOffset
            ? id
            : 0;
    }

    private static bool IsShared(IRowReader rows, Definitions definitions, long id)
    {
        var revision = rows.Position.Revision;
        if (OwnSite.Read(rows)?.Rules is null
            || rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision) is not { } stored
            || LeaseRecord.Read(stored.Value.Span) is not { Implicit: true } lease)
        {
            return false;
        }

        // A lease that other sites have known may get shared rows again, so its deadline must stay true.
        return lease.SharedId != 0 || rows.RowsOfLease(id).Any(
            row => definitions.Find(rows, row.Table, revision) is { Definition.Sites.IsEmpty: false });
    }
}
