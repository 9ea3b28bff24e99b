namespace RaftCluster.Node.Replication.Sites;

/// <content>Decides when, and at which revision of the other site, tables get their initial copy.</content>
internal sealed partial class SiteLink
{
    /// <summary>
    /// A copy fetches the second page while it applies the first. So its third request is the first to prove that a
    /// page was applied.
    /// </summary>
    private const int FirstRequestAfterProgress = 3;

    /// <summary>The copy in progress, which a later step resumes after an error; null for none.</summary>
    private TableTransfer? _transfer;

    /// <summary>
    /// The revision that the followed tables have reached. Copying a new table at another one would split a
    /// transaction that writes both. Null if no table is followed, so that any revision will do.
    /// </summary>
    private long? RevisionToCopyAt(List<LinkedTable> followed) => followed.Count == 0 ? null : _cursor.Next - 1;

    /// <summary>
    /// The tables that are not followed yet, and can be copied now. A table must exist at the revision of the copy, so
    /// it waits until the link has passed its definition.
    /// </summary>
    private List<LinkedTable> FindTablesToCopy(List<LinkedTable> tables, List<LinkedTable> followed) =>
        tables
            .Except(followed)
            .Where(table => followed.Count == 0 || table.Advertised.Revision < _cursor.Next)
            .ToList();

    /// <summary>Runs or resumes the initial copy of tables.</summary>
    /// <param name="self">This site.</param>
    /// <param name="site">The other site.</param>
    /// <param name="tables">The tables to copy.</param>
    /// <param name="revision">The revision to copy at; null for any.</param>
    /// <param name="head">The other site's latest head.</param>
    /// <param name="problem">Why some other table can't be replicated; null for none.</param>
    /// <param name="stop">Cancels the copy.</param>
    private async Task CopyAsync(
        OwnSite self,
        SiteRow site,
        List<LinkedTable> tables,
        long? revision,
        PageHead head,
        LinkException? problem,
        CancellationToken stop
    )
    {
        if (FindResumableTransfer(site, tables, revision) is not { } transfer)
        {
            // Keep-alives from before the tables were shared are only in the leader's memory. Write them to the log, or
            // the other site would expire the rows at their original deadlines.
            await SharedLeases.RenewKeptAliveAsync(local, tables, stop);
            transfer = CreateTransfer(site, tables, revision ?? head.Revision);
            _transfer = transfer;
        }

        var requests = 0;
        await transfer.RunAsync(site, tables, GetCopyPageAsync, stop);

        // The other site has compacted the revision that the followed tables have reached, so all tables must be copied
        // again. If none is followed, the next step just copies at a newer revision.
        if (transfer.IsRevisionCompacted && revision is not null)
        {
            await RestartAsync(ReadSites().Site, head, stop);
        }

        _transfer = null;

        Task<SitePage> GetCopyPageAsync(string query)
        {
            State = State with { Copying = transfer.Table };
            if (++requests >= FirstRequestAfterProgress)
            {
                // Whatever stalled the link earlier has ended. During a long copy, report only the problem of another
                // table, if any.
                ReportFault(problem);
            }

            return GetCompletePageAsync(self, site, query, stop);
        }
    }

    private TableTransfer? FindResumableTransfer(SiteRow site, List<LinkedTable> tables, long? revision)
    {
        if (_transfer is not { } interrupted || !interrupted.Matches(site, tables))
        {
            return null;
        }

        return revision is null || revision == interrupted.Revision ? interrupted : null;
    }

    private TableTransfer CreateTransfer(SiteRow site, List<LinkedTable> tables, long revision)
    {
        // The links to all other sites of a table may copy it at once, and share the memory budget.
        var otherSites = Math.Max(1, tables.Max(static table => table.Local.Definition.Sites.Length) - 1);
        var copies = tables.ConvertAll(static table => table.CopyRecord);
        return new TableTransfer(local, site.Id, revision, copies, otherSites);
    }
}
