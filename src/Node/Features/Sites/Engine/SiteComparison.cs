using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Anti-entropy between two sites: compares another site's tables with the local ones, a page at a time, and merges
/// what this site lacks. The other site does the same in the other direction. <see cref="ComparisonRounds"/> decides
/// when it runs. It finds the changes that replication has missed, which nothing else would send again.
/// </summary>
/// <remarks>
/// Example: the link at site A has applied the changes of B up to revision 500. So A requests the rows of B as of
/// revision 500, and should already have every one of them. Later writes at B don't count as differences. The
/// link keeps applying changes between two steps, so each page is read at the position that it has reached by then.
/// </remarks>
/// <param name="repaired">How many rows an earlier comparison had repaired when this one replaced it.</param>
/// <param name="startRevision">The other site's newest revision when the comparison started.</param>
internal sealed class SiteComparison(LocalSite local, long round, long repaired, long startRevision)
{
    /// <summary>Repairs are applied in entries of about this size.</summary>
    private const int MaxBytes = 8 << 20;

    private readonly HashSet<string> _comparedTables = new(StringComparer.Ordinal);

    /// <summary>
    /// The table that is being compared, by its name and the ids of its sharings at both sites; null between tables.
    /// </summary>
    private CopiedTable? _currentTable;

    /// <summary>Where the previous page of the current table ended; empty before its first page.</summary>
    private byte[] _bookmark = [];

    /// <summary>
    /// A site removes old tombstones, and keeps one version vector for each table that covers them. This change merges
    /// the other site's vector for the current table; null if that adds nothing. It arrives with the first page, but is
    /// applied after the last. A merge takes a missing row for deleted if the vector covers its version, so applying it
    /// early would discard the rows that are still to be repaired.
    /// </summary>
    private SiteChange? _forgottenTombstones;

    public ComparedRows Findings { get; private set; } = new(round, Repaired: repaired);

    /// <summary>
    /// Whether the link has applied everything that the other site had when the comparison started. Pages are read at
    /// the link's position, so before that they would omit rows. If that site has gone back since, as by a
    /// restore, the start revision may never be reached, so its newest revision is enough.
    /// </summary>
    public bool IsReady(SiteRow site, PageHead head) => site.Position >= Math.Min(startRevision, head.Revision);

    /// <summary>
    /// Compares the next page, or stores the result in the site's row if none is left. <c>ComparisonRounds</c> calls it
    /// once between two pages of the log, if <see cref="IsReady"/> holds.
    /// </summary>
    /// <param name="site">The local row about the other site, which has the link's position.</param>
    /// <param name="head">The other site's latest head.</param>
    /// <param name="tables">The tables that the link follows.</param>
    /// <param name="fetch">Requests a page from the site.</param>
    /// <returns>Whether the comparison has ended.</returns>
    public async Task<bool> StepAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        List<LinkedTable> tables,
        Func<string, Task<SitePage>> fetch,
        CancellationToken stop
    )
    {
        if (SelectTable(tables) is not { } table)
        {
            await StoreResultAsync(self, site, head, tables, stop);
            return true;
        }

        var (page, identicalRows) = await FetchPageAsync(self, site, table, fetch);
        if (page.Head.Next == PageHead.Compacted || page.Head.Site.Id != site.Id)
        {
            // The other site has compacted that revision, or was restored. The link handles both at its next page of
            // the log.
            return false;
        }

        var isFirstPage = _bookmark.Length == 0;
        if (isFirstPage)
        {
            _forgottenTombstones = IncomingChanges.ForgottenTombstonesChange(local, table, page.Head);
        }

        if (identicalRows is { } count)
        {
            Findings = Findings with { Rows = Findings.Rows + count };
        }
        else
        {
            site = await RepairAsync(site, table, page, stop);
        }

        // After is the bookmark for the next page; null at the table's end. A table's pages have its rows, then its
        // tombstones, and then its lost versions. Those are not compared, so the table is done once they start.
        if (page.Head.After is { } bookmark && !TablePageReader.IsInLostVersions(bookmark))
        {
            _bookmark = bookmark;
        }
        else
        {
            await FinishTableAsync(site, table, stop);
        }

        return false;
    }

    /// <summary>Ends the comparison. Its result also names the shared tables that were left out.</summary>
    private async Task StoreResultAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        List<LinkedTable> compared,
        CancellationToken stop
    )
    {
        Findings = Findings with { Skipped = SkippedTables.Find(local, self, head, compared) };
        _ = await local.StoreRowAsync(site with { Compared = Findings with { Ended = local.Now } }, stop);
    }

    /// <summary>
    /// Continues with the current table if it is still followed, or starts the next; null after the last.
    /// </summary>
    private Table? SelectTable(List<LinkedTable> tables)
    {
        // A table that was unshared and shared again meanwhile has another CopyRecord, so it starts over.
        var table =
            tables.Find(candidate => candidate.CopyRecord == _currentTable)
            ?? tables.Find(candidate => !_comparedTables.Contains(candidate.Local.Name));
        if (table is not null && table.CopyRecord != _currentTable)
        {
            _currentTable = table.CopyRecord;
            _bookmark = [];
        }

        return table?.Local;
    }

    /// <summary>Fetches the next page's hash, and its rows only if the hash differs from the local one.</summary>
    /// <returns>The page with its rows; or else the page without them, and how many identical rows it has.</returns>
    private async ValueTask<(SitePage Page, int? IdenticalRows)> FetchPageAsync(
        OwnSite self,
        SiteRow site,
        Table table,
        Func<string, Task<SitePage>> fetch
    )
    {
        var query = TableTransfer.QueryOf(table.Name, site.Position, _bookmark);
        var digest = await fetch($"{query}&digest=true");
        return CountIfSame(self, site, table, digest.Head) is { } count ? (digest, count) : (await fetch(query), null);
    }

    private async ValueTask FinishTableAsync(SiteRow site, Table table, CancellationToken stop)
    {
        if (_forgottenTombstones is { } forgotten)
        {
            // The buffer only serves to encode this one change.
            var buffer = new ChangeChunks(MaxBytes);
            buffer.Add(forgotten);
            _ = await local.ApplyAsync(site, changes: buffer.OpenChunk, tables: [table], stop);
        }

        _ = _comparedTables.Add(table.Name);
        _currentTable = null;
    }

    /// <summary>
    /// Builds the page that this site would send from the same bookmark, and compares the two hashes. Returns the
    /// number of its rows if both pages are the same; otherwise null. The local page has this site's newest rows, so a
    /// recent write makes the hashes differ. That only costs the request for the rows.
    /// </summary>
    private int? CountIfSame(OwnSite self, SiteRow site, Table table, PageHead remoteHead)
    {
        using var rows = local.Store.Read();
        var builder = new SitePageBuilder(rows, local.Definitions, self, site, site.Id, local.Consensus.Clock);
        // The page is null if the table is no longer shared with that site.
        if (builder.ReadTablePage(table.Name, rows.Position.Revision, _bookmark, withLost: false) is not { } localPage)
        {
            return null;
        }

        var hasSameRows = localPage.ToDigest().Head.Digest == remoteHead.Digest;
        var endsAtSameKey = localPage.Head.After.AsSpan().SequenceEqual(remoteHead.After);
        return hasSameRows && endsAtSameKey ? SiteChange.ReadAll(localPage.Changes).Count() : null;
    }

    // Merges the page's rows that this site lacks, and then checks them again to count those that are repaired.
    private async Task<SiteRow> RepairAsync(SiteRow site, Table table, SitePage page, CancellationToken stop)
    {
        var repairs = new ChangeChunks(MaxBytes);
        var (rowCount, differences) = CollectRepairs(table, page, repairs);
        await (differences.Count > 0 ? local.RecordCopyAsync(site, [table], stop) : Task.CompletedTask);

        // Only chunks that have ended are applied, so end the last one.
        repairs.EndChunk();
        site = await repairs.ApplyEndedAsync(local, site, [table], stop);

        using var rows = local.Store.Read();
        var stillDifferent = differences.Count(record =>
            IncomingChanges.IsNew(rows, table, SiteChangeKind.Row, record)
        );
        Findings = Findings with
        {
            Rows = Findings.Rows + rowCount,
            Repaired = Findings.Repaired + differences.Count - stillDifferent,
            Left = Findings.Left + stillDifferent,
        };
        return site;
    }

    /// <summary>Validates a page's rows, and buffers those that have something which the local row lacks.</summary>
    /// <returns>How many rows the page has, and those of them to report as differences.</returns>
    private (int RowCount, List<SharedRecord> Differences) CollectRepairs(
        Table table,
        SitePage page,
        ChangeChunks repairs
    )
    {
        var differences = new List<SharedRecord>();
        var rowCount = 0;
        using var rows = local.Store.Read();
        foreach (var change in IncomingChanges.ParseList(page.Changes))
        {
            // Each site drops lost versions on its own schedule, so they are not compared.
            if (change.Kind == SiteChangeKind.Lost)
            {
                continue;
            }

            var record = IncomingChanges.ParseAndValidateCopied(change, table);
            rowCount++;
            if (!IncomingChanges.IsNew(rows, table, change.Kind, record))
            {
                continue;
            }

            // Pages of format 1 had no deadlines. So a row that lacks only its deadline is repaired, but not reported.
            if (!IncomingChanges.LacksOnlyDeadline(rows, table, record))
            {
                differences.Add(record);
            }

            repairs.Add(rows, change, record);
            repairs.EndChunkIfFull();
        }

        return (rowCount, differences);
    }
}
