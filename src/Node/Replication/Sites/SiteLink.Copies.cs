namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// The part of the link (which replicates another site into this cluster, <c>local</c>) that decides when, and at which
/// revision, tables get their initial copy. Once that is complete, a table is followed: the link applies its changes.
/// All revisions in this file are those of the other site. <c>State</c> is the link's status for operators.
/// <para>
/// Example: the link follows <c>orders</c> up to revision 100, and <c>items</c> was shared at revision 120. The link
/// first applies the next page, which ends at 130. It then copies <c>items</c> as of 130, and follows both from 131 on.
/// </para>
/// </content>
internal sealed partial class SiteLink
{
    /// <summary>The copy in progress, which a later step resumes after an error; null for none.</summary>
    private TableTransfer? _transfer;

    /// <summary>The last revision that the link has applied. <c>_cursor.Next</c> is the one to request next.</summary>
    private long LastAppliedRevision => _cursor.Next - 1;

    /// <summary>
    /// The revision that the followed tables have reached. Copying a new table at another one would split a
    /// transaction that writes both. Null if no table is followed, so that any revision will do.
    /// </summary>
    private long? RevisionToCopyAt(List<LinkedTable> followed) => followed.Count == 0 ? null : LastAppliedRevision;

    /// <summary>The tables that are not followed yet, and can be copied now.</summary>
    private List<LinkedTable> FindTablesToCopy(List<LinkedTable> tables, List<LinkedTable> followed)
    {
        // If no table is followed, the copy is made at the newest revision, which has all definitions.
        var copiesAtNewest = followed.Count == 0;
        return tables.Except(followed).Where(table => copiesAtNewest || HasReachedDefinition(table)).ToList();
    }

    /// <summary>
    /// Whether the link has applied the revision in which the other site last defined a table. A copy at an earlier
    /// revision could find the table missing, or with another definition.
    /// </summary>
    private bool HasReachedDefinition(LinkedTable table) => table.Advertised.Revision <= LastAppliedRevision;

    /// <summary>Runs or resumes the initial copy of tables.</summary>
    /// <param name="self">This site.</param>
    /// <param name="site">The local row about the other site.</param>
    /// <param name="tables">The tables to copy.</param>
    /// <param name="revision">The revision that the followed tables are at; null if none is followed.</param>
    /// <param name="head">The head of the other site's latest page, with its newest revision.</param>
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
        var transfer =
            FindResumableTransfer(site, tables, revision)
            ?? await StartTransferAsync(site, tables, revision ?? head.Revision, stop);
        _transfer = transfer;
        var requests = 0;
        await transfer.RunAsync(site, tables, GetCopyPageAsync, stop);

        // The copy fails if the other site compacts its revision. If any revision will do, the next step just copies at
        // a newer one. But followed tables are at the compacted revision too, so then all tables are copied again.
        var hasFollowedTables = revision is not null;
        if (transfer.IsRevisionCompacted && hasFollowedTables)
        {
            // The copy has rewritten the site's row, so it is read again.
            await RestartAsync(ReadSites().Site, head, stop);
        }

        _transfer = null;

        Task<SitePage> GetCopyPageAsync(string query)
        {
            State = State with { Copying = transfer.Table };

            // The transfer requests page 2 while it applies page 1. So only request 3 proves that a page was applied.
            var hasAppliedPage = ++requests >= 3;
            if (hasAppliedPage)
            {
                ClearEarlierFault(remainingProblem: problem);
            }

            return GetCompletePageAsync(self, site, query, stop);
        }
    }

    /// <summary>
    /// Removes from the link's status what had stalled it earlier, so that a long copy does not look stalled. If
    /// another table can't be replicated, the status shows that problem instead.
    /// </summary>
    private void ClearEarlierFault(LinkException? remainingProblem) => ReportFault(remainingProblem);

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
