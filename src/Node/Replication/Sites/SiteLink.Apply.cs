using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <content>Applies a page of the other site's change log, and decides when the link's position is stored.</content>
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
    /// <returns>How many transactions it had.</returns>
    private async Task<int> ApplyPageAsync(
        OwnSite self,
        SiteRow site,
        SitePage page,
        PageBody body,
        List<LinkedTable> followed,
        CancellationToken stop
    )
    {
        // The changes are buffered in chunks, each of which becomes one log entry. Each step that applies chunks
        // returns the site's row with its new revision.
        var head = page.Head;
        var incoming = new IncomingPage(local, self, followed);
        Invariant.Holds(head.Site.Id == site.Id, "a position counts only under the id that gave it");
        await incoming.AddAsync(page.Changes, stop);
        while (!body.IsAtEnd)
        {
            site = await incoming.Chunks.FreeMemoryAsync(local, site, incoming.WrittenTables, stop);
            await incoming.AddAsync(await body.ReadAsync(stop), stop);
        }

        // The changes of a table that is not followed were skipped, so its earlier copy is no longer valid.
        var copied = site.Copied.Select(copy => incoming.Follows(copy.Table) ? copy : copy.Unfollowed()).ToList();
        var hasRows = incoming.WrittenTables.Count > 0;
        // Whether the other site has written anything but its own links' positions since the stored position. Those
        // alone don't count, or two idle sites would keep storing each other's positions forever.
        var hasPassedWrites = _cursor.HasPassedWrites || head.Moved;
        var isPositionDue = IsPositionDue(site, head, hasPassedWrites);
        // A write that this site has forwarded to its row's home waits until the stored position has passed it.
        var mustStore = hasRows || incoming.MayUnblockForwardedWrite || isPositionDue;
        if (mustStore || !copied.SequenceEqual(site.Copied))
        {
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
    /// Whether to store the position although the page has no rows to apply. That is not worth a log entry for each
    /// page. But each site compacts its history only as far as the stored position and confirmation allow.
    /// </summary>
    private bool IsPositionDue(SiteRow site, PageHead head, bool hasPassedWrites)
    {
        var freesHistory = hasPassedWrites || head.Confirmed - site.Confirmed >= MinRevisionsToStore;
        // No history is held for a site that shares no table. The cursor reads the row again after each store, so
        // RowReadAt tells when the last one was.
        return freesHistory
            && !head.Tables.IsEmpty
            && local.Time.GetElapsedTime(_cursor.RowReadAt) >= _minStoreInterval;
    }
}
