using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Replicates the keep-alives of shared rows with a TTL. A put with a TTL creates an implicit lease, whose keep-alives
/// normally stay in the leader's memory. But other sites expire a shared row at the deadline in its record, so a
/// renewal here must go through the log and move that deadline. <see cref="EarlyExpiries"/> handles the keep-alives
/// from before a table was shared.
/// <para>
/// Example: a row is put at site A at 10:00 with a TTL of five minutes, so B would expire it at 10:05. A keep-alive at
/// A at 10:04 moves the deadline in the row's record to 10:09, and the link carries that record to B.
/// </para>
/// </summary>
internal static class SharedLeases
{
    private const int RenewalsPerEntry = 100;

    /// <summary>
    /// The encoded transaction for a client's keep-alive of an implicit lease with shared rows, which moves their
    /// deadline. It is null for other leases, whose renewal needs no log entry.
    /// </summary>
    public static byte[]? RenewalOf(IStateMachine store, Definitions definitions, long id)
    {
        using var rows = store.Read();
        return IsShared(rows, definitions, id)
            ? EntryCodec.EncodeTransaction(Transaction.Of(new Operation.RenewExpiry(id)))
            : null;
    }

    /// <summary>
    /// The site that has taken over rows which a lease's renewal or end would change; null for none. The renewal of a
    /// client's lease changes no row.
    /// </summary>
    public static string? FindActiveSite(IStateMachine store, Definitions definitions, long id, bool isRenewal)
    {
        using var rows = store.Read();
        var failovers = KnownFailovers.Read(rows);
        if (failovers.StandbyOf is null || (isRenewal && !IsShared(rows, definitions, id)))
        {
            return null;
        }

        var self = OwnSite.Read(rows)!.Name;
        return rows.RowsOfLease(id)
            .Select(static row => row.Table)
            .Distinct()
            .Select(table => definitions.Find(rows, table, rows.Position.Revision))
            .Select(table => table is null ? null : failovers.OfStandby(self, table.Definition)?.To)
            .FirstOrDefault(static active => active is not null);
    }

    /// <summary>Moves the deadlines of leases to a full TTL from now, through the log.</summary>
    public static async Task RenewAsync(LocalSite local, IEnumerable<long> leases, CancellationToken stop)
    {
        foreach (var chunk in leases.Chunk(RenewalsPerEntry))
        {
            _ = await local.ProposeAsync(
                Transaction.Of([.. chunk.Select(static id => new Operation.RenewExpiry(id))]),
                stop
            );
        }
    }

    /// <summary>
    /// Whether skipping another site's changes may lose a write that has expired there. That needs a shared row with a
    /// deadline, and an outdated site, which has stored no <see cref="ExpiredValues"/>.
    /// </summary>
    public static bool MayMissExpiredWrites(LocalSite local)
    {
        using var rows = local.Store.Read();
        var sites = local.Definitions.Shared(rows).SelectMany(static table => table.Definition.Sites);
        return !SiteFormat.IsReportedByAll(rows, sites.Distinct()) && ExpiryLeases.WithReplicatedDeadline(rows).Any();
    }

    /// <summary>Whether a row of a table is on a lease that a client has created here.</summary>
    public static bool HasRowOnClientLease(IRowReader rows, string table) =>
        LeaseRecord
            .All(rows)
            .Any(one => !one.Lease.Implicit && rows.RowsOfLease(one.Id).Any(row => row.Table == table));

    /// <summary>Whether a row is on a lease that a client has created at another site.</summary>
    public static bool HasRowOnLeaseOf(IRowReader rows, string site) =>
        ExpiryLeases
            .Proxies(rows)
            .Any(proxy => proxy.Expiry.LeaseSite == SiteNames.HashOf(site) && rows.RowsOfLease(proxy.Id).Any());

    // Whether a lease is implicit, and its deadline must be replicated.
    private static bool IsShared(IRowReader rows, Definitions definitions, long id)
    {
        var revision = rows.Position.Revision;

        if (OwnSite.Read(rows) is null)
        {
            return false;
        }

        if (
            rows.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), revision) is not { } stored
            || LeaseRecord.Read(stored.Value.Span) is not { Implicit: true } lease
        )
        {
            return false;
        }

        // A lease gets a shared id (0 is none) when its deadline is first replicated. From then on it is always renewed
        // through the log, even without shared rows. It may get some again, and its stored deadline must be right then.
        return lease.SharedId != 0 || rows.RowsOfLease(id).Any(IsInSharedTable);

        bool IsInSharedTable(RowName row) =>
            definitions.Find(rows, row.Table, revision) is { Definition.Sites.IsEmpty: false };
    }
}
