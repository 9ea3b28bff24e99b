using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Expires orphaned rows, on the leader. When a shared row is on a lease that a client holds at some site, the other
/// sites put it on a proxy lease, which never expires by itself. They remove the row when that site reports the end of
/// the client's lease. The row is an orphan if no such report will come, which happens in two ways.
/// <para>
/// The lease's site has left the table. For example, a client of site B puts a row on its lease, A stores the row on a
/// proxy lease, and B then leaves the table. A expires the row after one TTL of that lease, as if it were not renewed.
/// </para>
/// <para>
/// The lease was of this site, and has already ended. For example, a row on a lease of A's own client arrives from B
/// after that lease has ended, and so gets a proxy lease at A. A expires it at once.
/// </para>
/// </summary>
/// <param name="log">Warned before rows of another site's clients expire.</param>
internal sealed partial class OrphanedRows(LocalSite local, ILogger log)
{
    private const int RowsPerBatch = 100;

    /// <summary>
    /// The pause between two searches is this many times as long as the last search. After a search of 20 ms the pause
    /// is 1 s, so searches run about 2% of the time.
    /// </summary>
    private const int PauseFactor = 50;

    /// <summary>For each proxy lease's id, the timestamp at which this leader first found orphans on it.</summary>
    private Dictionary<long, long> _firstFoundAt = [];

    /// <summary>The timestamp at which the last search ended, and its duration.</summary>
    private (long Ended, TimeSpan Took) _lastSearch;

    /// <summary>Searches for orphans unless it is pausing, and expires those whose grace period has passed.</summary>
    public async Task SweepAsync(CancellationToken stop)
    {
        if (local.Time.GetElapsedTime(_lastSearch.Ended) < _lastSearch.Took * PauseFactor)
        {
            return;
        }

        var now = local.Time.GetTimestamp();
        var orphans = FindOrphans();
        _lastSearch = (local.Time.GetTimestamp(), local.Time.GetElapsedTime(now));
        // Warn once for each lease of a site that has left.
        var newlyFound = orphans.Count(proxy => !proxy.HasLeaseEnded && !_firstFoundAt.ContainsKey(proxy.Lease));
        if (newlyFound > 0)
        {
            LogOrphans(log, newlyFound);
        }

        // Keep the first time for leases that still have orphans, and forget the others.
        _firstFoundAt = orphans.ToDictionary(
            static proxy => proxy.Lease,
            proxy => _firstFoundAt.GetValueOrDefault(proxy.Lease, now)
        );
        foreach (
            var due in orphans.Where(proxy => local.Time.GetElapsedTime(_firstFoundAt[proxy.Lease]) >= proxy.Grace)
        )
        {
            await ExpireAsync(due, stop);
        }
    }

    /// <summary>
    /// The shared table that a row on a lease belongs to. That can also be a row of <c>$conflicts</c>, for a concurrent
    /// version that is on the lease. Its key starts with the shared table's name, up to a zero byte.
    /// </summary>
    private static string TableOf(RowName row) =>
        row.Table == SystemTables.Conflicts
            ? Encoding.UTF8.GetString(row.Key.Span[..row.Key.Span.IndexOf((byte)0)])
            : row.Table;

    private List<Orphans> FindOrphans()
    {
        using var rows = local.Store.Read();
        var found = new List<Orphans>();
        var self = OwnSite.Read(rows)?.Name;

        // An Expiry identifies a client's lease at all sites. LeaseSite is the hash of the name of the lease's site.
        HashSet<Expiry>? localLeases = null;
        foreach (var (id, created, expiry) in ExpiryLeases.Proxies(rows))
        {
            if (self is not null && expiry.LeaseSite == SiteNames.HashOf(self))
            {
                // The proxy represents a lease of this site's own client. Its rows are orphans if that lease is gone.
                localLeases ??=
                [
                    .. LeaseRecord.All(rows).Select(entry => ExpiryLeases.OfClientLease(self, entry.Id, entry.Lease)),
                ];
                if (!localLeases.Contains(expiry))
                {
                    found.Add(new Orphans(id, created, expiry.LeaseSite, Grace: TimeSpan.Zero));
                }
            }
            else if (RowsNotSharedWith(rows, id, expiry.LeaseSite).Any())
            {
                // The lease is of another site, which has left the table of some of these rows.
                found.Add(new Orphans(id, created, expiry.LeaseSite, TimeSpan.FromMilliseconds(expiry.TtlMs)));
            }
        }

        return found;
    }

    private async Task ExpireAsync(Orphans orphans, CancellationToken stop)
    {
        List<RowName> ending;
        using (var rows = local.Store.Read())
        {
            // If the lease is known to have ended, all its rows expire. Otherwise only those of tables that its site
            // has left.
            var leaseSite = orphans.HasLeaseEnded ? (ulong?)null : orphans.LeaseSite;
            ending = [.. RowsNotSharedWith(rows, orphans.Lease, leaseSite)];
        }

        // With a Raft term, the rows count as expired. A lease that has already ended may have been revoked.
        var term = orphans.HasLeaseEnded ? 0 : local.Consensus.LedTerm;
        foreach (var chunk in ending.Chunk(RowsPerBatch))
        {
            // TrimLease removes these rows and keeps the lease.
            var trim = new Operation.TrimLease(orphans.Lease, orphans.Created, term, [.. chunk]);
            _ = await local.ProposeAsync(Transaction.Of(trim), stop);
        }
    }

    /// <summary>
    /// The rows on a lease whose tables are not shared with the site whose name has the given hash; all of its rows for
    /// null.
    /// </summary>
    private IEnumerable<RowName> RowsNotSharedWith(IRowReader rows, long lease, ulong? leaseSite) =>
        // A lease also lists the locks that it holds or waits for. They belong to no shared table.
        rows.RowsOfLease(lease)
            .Where(static row => row.Table != SystemTables.Locks)
            .GroupBy(TableOf)
            .Where(rowsOfTable => !IsSharedWith(rows, rowsOfTable.Key, leaseSite))
            .SelectMany(static rowsOfTable => rowsOfTable);

    /// <summary>Whether a table exists, and is shared with the site that has this hash; false for null.</summary>
    private bool IsSharedWith(IRowReader rows, string table, ulong? siteHash) =>
        local.Definitions.Find(rows, table, rows.Position.Revision) is { } found
        && found.Definition.Sites.Any(site => SiteNames.HashOf(site) == siteHash);

    [LoggerMessage(
        2323,
        LogLevel.Warning,
        "rows are attached to {Count} leases of a site that no longer shares their tables with this one: they will "
            + "expire after one lease TTL, unless you write them again without the lease"
    )]
    private static partial void LogOrphans(ILogger log, int count);

    /// <summary>A proxy lease with orphaned rows.</summary>
    /// <param name="Created">The revision that created it, which tells it from a later lease with the same id.</param>
    /// <param name="LeaseSite">The hash of the name of the site that has the client's lease.</param>
    /// <param name="Grace">How long the rows stay; zero if the client's lease is known to have ended.</param>
    private sealed record Orphans(long Lease, long Created, ulong LeaseSite, TimeSpan Grace)
    {
        public bool HasLeaseEnded => Grace == TimeSpan.Zero;
    }
}
