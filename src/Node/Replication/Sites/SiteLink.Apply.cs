using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Applies a page of the other site's change log, and decides when the link's position is stored. The position is
/// kept twice: <c>_cursor</c>, in memory, advances with every page, and the site's row only when that is worth a log
/// entry. The other site is told the stored position, and retains its history from there on.
/// </content>
internal sealed partial class SiteLink
{
    /// <summary>
    /// Once the other site has confirmed this many further revisions of this one, that is stored even if no changes
    /// arrive, so that the history of those revisions can be compacted here.
    /// </summary>
    private const long MinRevisionsToStore = 1000;

    /// <summary>A position without any changes is stored at most this often.</summary>
    private static readonly TimeSpan _minStoreInterval = SiteClient.LongPollTime / 2;

    /// <summary>Reads the rest of a page, applies its changes, and advances the link's position.</summary>
    /// <param name="self">This site.</param>
    /// <param name="site">The local row about the other site, which has the stored position.</param>
    /// <param name="page">The head, and the first changes.</param>
    /// <param name="body">Streams the remaining changes.</param>
    /// <param name="followed">The tables whose changes are applied. Those of other tables are skipped.</param>
    /// <param name="deltas">Expands the page's deltas; null if it was requested with whole rows.</param>
    /// <param name="stop">Cancels the reads and writes.</param>
    /// <returns>How many transactions the page had.</returns>
    private async Task<int> ApplyPageAsync(
        OwnSite self,
        SiteRow site,
        SitePage page,
        PageBody body,
        List<LinkedTable> followed,
        DeltaExpander? deltas,
        CancellationToken stop
    )
    {
        // The changes are buffered in chunks, each of which becomes one log entry. Every such entry also rewrites
        // the site's row, and requires it to be unchanged. So each call returns the row with its new revision.
        var head = page.Head;
        var incoming = new IncomingPage(local, self, followed, deltas);
        Invariant.Holds(head.Site.Id == site.Id, "a position counts only under the id that gave it");
        await incoming.AddAsync(page.Changes, stop);
        while (incoming.HasPending || !body.IsAtEnd)
        {
            // A page can be larger than memory, so write out what is buffered before reading more.
            site = await incoming.Chunks.FreeMemoryAsync(local, site, incoming.WrittenTables, stop);
            await incoming.AddAsync(incoming.HasPending ? default : await body.ReadAsync(stop), stop);
        }

        // Copied lists the tables whose initial copy is complete. One that is not followed has just missed this page's
        // changes, so its entry is invalidated, and it must be copied again.
        var copied = site.Copied.Select(copy => incoming.Follows(copy.Table) ? copy : copy.Unfollowed()).ToList();
        var hasRows = incoming.WrittenTables.Count > 0;
        // head.Moved says that the page's revisions did more than store the positions of the other site's links. Those
        // alone don't count, or two idle sites would keep storing each other's positions forever.
        var hasPassedWrites = _cursor.HasPassedWrites || head.Moved;
        var isPositionDue = IsPositionDue(site, head, hasPassedWrites);
        // A write that this site has forwarded to its row's home waits until the stored position has passed it. So a
        // page that touches a table with homes is stored at once, even if a third site has already delivered its rows.
        var mustStore = hasRows || incoming.MayUnblockForwardedWrite || isPositionDue;
        if (mustStore || !copied.SequenceEqual(site.Copied))
        {
            // The full chunks go first, under the old position. Only the last entry stores the new one, so after a
            // crash in between, the page is applied again, which is harmless.
            site = await incoming.Chunks.ApplyFullAsync(local, site, incoming.WrittenTables, stop);
            site = site with
            {
                Position = head.Next - 1,
                // Identifies the transaction at that position, to detect a rollback of the other site.
                Mark = head.Last,
                Confirmed = head.Confirmed,
                Copied = [.. copied],
            };
            await (
                hasRows
                    ? incoming.Chunks.ApplyRestAsync(local, site, incoming.WrittenTables, stop)
                    : local.StoreRowAsync(site, stop)
            );
        }

        _cursor = _cursor with { Next = head.Next, HasPassedWrites = hasPassedWrites, Mark = head.Last };
        return incoming.TransactionCount;
    }

    /// <summary>
    /// Whether to store the position although the page has no rows to apply. It is worth a log entry from time to time
    /// if it lets one of the two sites compact its history.
    /// </summary>
    private bool IsPositionDue(SiteRow site, PageHead head, bool hasPassedWrites)
    {
        // The other site can compact the writes that the stored position has passed. This site can compact its own
        // revisions up to the stored Confirmed, which is the position of the other site's link.
        var newlyConfirmedRevisions = head.Confirmed - site.Confirmed;
        var freesHistory = hasPassedWrites || newlyConfirmedRevisions >= MinRevisionsToStore;
        // Sites that share no table hold no history for each other.
        var sharesTables = !head.Tables.IsEmpty;
        // The cursor reads the site's row again after each store.
        var lastStoredAt = _cursor.RowReadAt;
        return freesHistory && sharesTables && local.Time.GetElapsedTime(lastStoredAt) >= _minStoreInterval;
    }
}
