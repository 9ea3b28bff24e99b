using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 4 of <see cref="SiteLink"/>: decides when, and at which revision, a newly shared table is copied from another
/// site. That site's change log alone would not do, because it lacks the rows from before the sharing, and may be
/// compacted. These initial copies run between two pages (responses) of changes. Once its copy is complete, a table is
/// followed: the link applies its changes. All revisions here are those of the other site.
/// </summary>
/// <remarks>
/// Example: the link follows <c>orders</c> up to revision 100, and <c>items</c> was shared at revision 120. The link
/// first applies the next page, which ends at 130. It then copies <c>items</c> as of 130, and follows both from 131 on.
/// </remarks>
internal sealed class InitialCopies(LocalSite local, LinkCursor cursor, PageFetcher fetcher, LinkStatus status)
{
    /// <summary>
    /// A transfer requests page 2 before it has applied page 1. So only its third request shows that it can both fetch
    /// and apply pages.
    /// </summary>
    private const int RequestsThatProveProgress = 3;

    /// <summary>The copy in progress, which a later call resumes after an error; null for none.</summary>
    private TableTransfer? _transfer;

    /// <summary>The tables that are not followed yet, and can be copied now.</summary>
    public List<LinkedTable> FindDue(LinkedTables tables)
    {
        // The copy is made at the link's position, or at the newest revision if no table is followed. That must not be
        // before the table's current definition (Advertised.Revision), or the table could be missing or different.
        var copiesAtNewest = tables.Followed.Count == 0;
        return tables.Uncopied.FindAll(table => copiesAtNewest || table.Advertised.Revision <= cursor.LastApplied);
    }

    /// <summary>Runs or resumes the initial copy of tables.</summary>
    /// <param name="head">The head of the other site's latest page, with its newest revision.</param>
    /// <param name="problem">Why some other table can't be replicated, to show in the status; null for none.</param>
    /// <returns>
    /// False if the other site has lost the revision of the followed tables. The link must then copy all tables again.
    /// </returns>
    public async Task<bool> RunAsync(
        OwnSite self,
        SiteRow site,
        List<LinkedTable> tables,
        bool hasFollowedTables,
        PageHead head,
        LinkException? problem,
        CancellationToken stop
    )
    {
        // The copy must be at the revision that the followed tables have reached, or it would split a transaction
        // that writes both kinds of tables. Without followed tables, any revision will do (null).
        var requiredRevision = hasFollowedTables ? cursor.LastApplied : (long?)null;
        var transfer =
            FindResumableTransfer(site, tables, requiredRevision)
            ?? await StartTransferAsync(site, tables, requiredRevision ?? head.Revision, stop);
        Expect.That(
            requiredRevision is null || transfer.Revision == requiredRevision,
            "followed tables are at one revision"
        );

        // The link has skipped the changes of a suspended table, which leaves the same gap as a compaction.
        var suspended = site.Copied.Select(static copy => copy.SilencedBase).ToHashSet();
        if (
            tables.Exists(table => suspended.Contains(table.CopyRecord.LocalBase))
            && SharedLeases.MayMissExpiredWrites(local)
        )
        {
            site = site with { GapTime = local.Now };
        }

        // If the transfer throws, the field keeps it for the next call.
        _transfer = transfer;
        var requestCount = 0;
        await transfer.RunAsync(site, tables, GetCopyPageAsync, stop);
        _transfer = null;

        // Without followed tables a lost revision does no harm: the next call starts a copy at a newer one.
        var hasLostRequiredRevision = transfer.IsRevisionCompacted && hasFollowedTables;
        return !hasLostRequiredRevision;

        Task<SitePage> GetCopyPageAsync(string query)
        {
            status.NoteCopying(transfer.Table, transfer.LacksRows);

            if (++requestCount >= RequestsThatProveProgress)
            {
                // The link works again. Replace any earlier fault in its status now, or a long copy would look stalled.
                status.ReportFault(problem);
            }

            return fetcher.GetCompletePageAsync(self, site, query, stop);
        }
    }

    /// <summary>
    /// The interrupted copy, if it is of the same tables, the other site still has the same id, and its revision is the
    /// required one (null for any). Otherwise null.
    /// </summary>
    private TableTransfer? FindResumableTransfer(SiteRow site, List<LinkedTable> tables, long? revision)
    {
        if (_transfer is not { } interrupted || !interrupted.Matches(site, tables))
        {
            return null;
        }

        return revision is null || revision == interrupted.Revision ? interrupted : null;
    }

    private async Task<TableTransfer> StartTransferAsync(
        SiteRow site,
        List<LinkedTable> tables,
        long revision,
        CancellationToken stop
    )
    {
        // The other site copies this site's rows too, and expires each at the deadline that the log has for it. So the
        // keep-alives that are only in this leader's memory must be written to the log now.
        await EarlyExpiries.RenewKeptAliveAsync(local, tables, stop);

        // The links to all other sites of a table may copy it at once. So with four sites, each of the three links gets
        // a third of the memory budget.
        var otherSites = Math.Max(1, tables.Max(static table => table.Local.Definition.Sites.Length) - 1);

        // The transfer stores these records in the site's row when it is complete, which makes the tables followed.
        var copies = tables.ConvertAll(static table => table.CopyRecord);
        return new TableTransfer(local, site.Id, revision, copies, links: otherSites);
    }
}
