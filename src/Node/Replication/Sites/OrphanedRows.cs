using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Expires orphaned rows, on the leader. When a shared row is on a lease that a client holds at some site, the other
/// sites put it on a local proxy lease, and remove it when that site reports the lease's end. The row is an orphan if
/// no such report will come: that site has left the table, or it is this site and the client's lease ended before the
/// row arrived.
/// <para>
/// Example: a client of site B puts a row on its lease, and A stores the row on a proxy lease. Then B leaves the table.
/// Nothing would ever end the row at A, so A expires it after one TTL of that lease.
/// </para>
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="log">Warned before rows of another site's clients expire.</param>
internal sealed partial class OrphanedRows(LocalSite local, ILogger log)
{
    private const int RowsPerBatch = 100;

    /// <summary>
    /// The pause between two searches is this many times as long as the last search, which limits their share of the
    /// leader's time.
    /// </summary>
    private const int PauseFactor = 50;

    /// <summary>For the id of each lease, the timestamp at which this leader first found orphaned rows on it.</summary>
    private Dictionary<long, long> _foundAt = [];

    private (long Ended, TimeSpan Took) _lastSearch;

    /// <summary>
    /// Expires the rows that have been orphans for one TTL of their lease, as if it were not renewed.
    /// </summary>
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
        var newlyFound = orphans.Count(one => !one.HasLeaseEnded && !_foundAt.ContainsKey(one.Lease));
        if (newlyFound > 0)
        {
            LogOrphans(log, newlyFound);
        }

        // Keep the first time for leases that still have orphans, and forget the others.
        _foundAt = orphans.ToDictionary(static one => one.Lease, one => _foundAt.GetValueOrDefault(one.Lease, now));
        foreach (var due in orphans.Where(one => local.Time.GetElapsedTime(_foundAt[one.Lease]) >= one.Grace))
        {
            await ExpireAsync(due, stop);
        }
    }

    /// <summary>
    /// The table of a row on a lease. The record of an open conflict is on the lease of a concurrent version, and has
    /// the table's name at the start of its key, up to a zero byte.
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
        HashSet<Expiry>? localLeases = null;
        foreach (var (id, created, expiry) in ExpiryLeases.Proxies(rows))
        {
            // The proxy represents a lease of this site's own client: the row came back from another site. If that
            // lease no longer exists, the rows are due at once.
            if (self is not null && expiry.LeaseSite == SiteNames.HashOf(self))
            {
                localLeases ??=
                [
                    .. LeaseRecord.All(rows).Select(one => ExpiryLeases.OfClientLease(self, one.Id, one.Lease)),
                ];
                if (!localLeases.Contains(expiry))
                {
                    found.Add(new Orphans(id, created, expiry.LeaseSite, TimeSpan.Zero));
                }
            }
            else if (RowsNotSharedWith(rows, id, expiry.LeaseSite).Any())
            {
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

        foreach (var chunk in ending.Chunk(RowsPerBatch))
        {
            // The term 0 removes the rows as a revocation does, whichever leader applies the entry.
            var trim = new Operation.TrimLease(orphans.Lease, orphans.Created, Term: 0, [.. chunk]);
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

    private bool IsSharedWith(IRowReader rows, string table, ulong? siteHash) =>
        local.Definitions.Find(rows, table, rows.Position.Revision) is { } found
        && found.Definition.Sites.Any(site => SiteNames.HashOf(site) == siteHash);

    [LoggerMessage(
        2323,
        LogLevel.Warning,
        "rows are on {Count} leases of a site that no longer shares their tables with this one: they end after one "
            + "term of their lease, unless you put them again without it"
    )]
    private static partial void LogOrphans(ILogger log, int count);

    /// <summary>A proxy lease with orphaned rows.</summary>
    /// <param name="Lease">Its id.</param>
    /// <param name="Created">The revision that created it.</param>
    /// <param name="LeaseSite">The hash of the name of the site that has the client's lease.</param>
    /// <param name="Grace">How long the rows stay; zero if the client's lease is known to have ended.</param>
    private sealed record Orphans(long Lease, long Created, ulong LeaseSite, TimeSpan Grace)
    {
        public bool HasLeaseEnded => Grace == TimeSpan.Zero;
    }
}
