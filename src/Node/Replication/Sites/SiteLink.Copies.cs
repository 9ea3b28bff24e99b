namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Decides when, and at which revision of the other site, tables get their initial copy. Once that is complete, a table
/// is followed: the link applies its changes. All revisions in this file are those of the other site.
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
    /// <param name="revision">The revision to copy at; null for any.</param>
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
        if (FindResumableTransfer(site, tables, revision) is not { } transfer)
        {
            // When a sharing starts, the other site copies this site's rows too, each with the deadline that the log
            // has for it. Keep-alives from before the sharing are only in this leader's memory. So write them to the
            // log now, or the other site would expire those rows too early.
            await SharedLeases.RenewKeptAliveAsync(local, tables, stop);
            transfer = CreateTransfer(site, tables, revision ?? head.Revision);
            _transfer = transfer;
        }

        var requests = 0;
        await transfer.RunAsync(site, tables, GetCopyPageAsync, stop);

        // The copy has failed if the other site has compacted its revision. If any revision will do (null), the next
        // step just copies at a newer one. Otherwise the followed tables are at the compacted revision too, so
        // RestartAsync makes the link copy all tables again. It gets the site's row as the copy has left it.
        if (transfer.IsRevisionCompacted && revision is not null)
        {
            await RestartAsync(ReadSites().Site, head, stop);
        }

        _transfer = null;

        Task<SitePage> GetCopyPageAsync(string query)
        {
            // State is the link's status for operators.
            State = State with
            {
                Copying = transfer.Table,
            };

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

    private TableTransfer CreateTransfer(SiteRow site, List<LinkedTable> tables, long revision)
    {
        // The links to all other sites of a table may copy it at once. So with four sites, each of the three links gets
        // a third of the memory budget.
        var otherSites = Math.Max(1, tables.Max(static table => table.Local.Definition.Sites.Length) - 1);

        // The transfer stores these records in the site's row when it is complete, which makes the tables followed.
        var copies = tables.ConvertAll(static table => table.CopyRecord);
        return new TableTransfer(local, site.Id, revision, copies, links: otherSites);
    }
}
