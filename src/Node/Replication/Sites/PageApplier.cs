using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Applies a page (one response) of another site's change log, and decides when to store the link's position: the
/// revision of that site up to which its changes are here. The cursor in memory advances with every page. The stored
/// position, in the local row about that site, advances only when that is worth a log entry. The other site is told the
/// stored position, and retains its history from there on.
/// </summary>
/// <remarks>
/// The changes are buffered in chunks, each of which becomes one log entry. Every such entry rewrites the site's row,
/// on the condition that it is unchanged. So each write returns the row with its new revision, for the next write.
/// </remarks>
internal sealed class PageApplier(LocalSite local, LinkCursor cursor)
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
    public async Task<int> ApplyAsync(
        OwnSite self,
        SiteRow site,
        SitePage page,
        PageBody body,
        List<LinkedTable> followed,
        DeltaExpander? deltas,
        CancellationToken stop
    )
    {
        var head = page.Head;
        var incoming = new IncomingPage(local, self, followed, deltas);
        Invariant.Holds(head.Site.Id == site.Id, "a position counts only under the id that gave it");
        Invariant.Holds(!site.IsSuspended, "a suspended link applies no page");
        await incoming.AddAsync(page.Changes, stop);
        site = await BufferRemainingChangesAsync(site, incoming, body, stop);

        // A table that is not followed has just missed this page's changes, so its initial copy no longer counts.
        var copied = site.Copied.Select(copy => incoming.Follows(copy.Table) ? copy : copy.Unfollowed()).ToList();
        var hasInvalidatedCopy = !copied.SequenceEqual(site.Copied);

        // A client's session may be waiting for the stored position to pass this page.
        var isAwaitedBySession = head.IsAwaited;

        // Whether any revision since the stored position did more than store the positions of the other site's links.
        // head.Moved says that of this page, and the cursor of the earlier pages that were not stored.
        var hasPassedWrites = cursor.HasPassedWrites || head.Moved || isAwaitedBySession;
        var isPositionDue = isAwaitedBySession || IsPositionDue(site, head, hasPassedWrites);
        var hasRows = incoming.WrittenTables.Count > 0;

        // The last reason concerns tables in which only a row's home site may write it. This site forwards a client's
        // write to the home, and responds once the stored position has passed that write. So a page that touches such a
        // table is stored even if it has no new row, as when a third site has delivered the write first.
        if (hasRows || hasInvalidatedCopy || isPositionDue || incoming.MayUnblockForwardedWrite)
        {
            // This site reports its position to third sites, which store it. While the other site is idle, report the
            // position from before (IdleSince) instead of the newest (Mark). Otherwise each stored position would make
            // the next site store one, in an endless circle.
            var markBeforeIdle = hasPassedWrites ? null : site.IdleSince ?? site.Mark;
            await StorePageAsync(site with { IdleSince = markBeforeIdle }, head, incoming, copied, stop);
        }

        cursor.Pass(head, hasPassedWrites);
        return incoming.TransactionCount;
    }

    /// <summary>
    /// Reads a page to its end. It can be larger than memory, so what is buffered is written out before each read.
    /// </summary>
    /// <returns>The site's row with its new revision.</returns>
    private async ValueTask<SiteRow> BufferRemainingChangesAsync(
        SiteRow site,
        IncomingPage incoming,
        PageBody body,
        CancellationToken stop
    )
    {
        while (incoming.HasPending || !body.IsAtEnd)
        {
            site = await incoming.Chunks.FreeMemoryAsync(local, site, incoming.WrittenTables, stop);

            // Pending changes were read earlier, but did not fit into the buffer. Nothing is read until they are in it.
            var nextChanges = incoming.HasPending ? default : await body.ReadAsync(stop);
            await incoming.AddAsync(nextChanges, stop);
        }

        return site;
    }

    /// <summary>
    /// Applies the buffered chunks. Only the last entry stores the new position, so after a crash in between, the page
    /// is applied again, which is harmless.
    /// </summary>
    private async Task StorePageAsync(
        SiteRow site,
        PageHead head,
        IncomingPage incoming,
        List<CopiedTable> copied,
        CancellationToken stop
    )
    {
        site = await incoming.Chunks.ApplyEndedAsync(local, site, incoming.WrittenTables, stop);
        var advanced = site with
        {
            Position = head.Next - 1,
            // Identifies the transaction at that position, to detect a rollback of the other site.
            Mark = head.Last,
            Confirmed = head.Confirmed,
            Copied = [.. copied],
            Relayed = RelayedAfter(site, head),
        };
        if (incoming.WrittenTables.Count > 0)
        {
            await incoming.Chunks.ApplyLastAsync(local, advanced, incoming.WrittenTables, stop);
        }
        else
        {
            _ = await local.StoreRowAsync(advanced, stop);
        }
    }

    /// <summary>
    /// Whether to store the position although the page has no rows to apply. It is worth a log entry from time to time
    /// if it lets one of the two sites compact its history. Revisions that only store positions are no reason, or two
    /// idle sites would keep storing each other's positions forever.
    /// </summary>
    private bool IsPositionDue(SiteRow site, PageHead head, bool hasPassedWrites)
    {
        // The other site can compact the writes that the stored position has passed. This site can compact its own
        // revisions up to the stored Confirmed, which is the position of the other site's link.
        var newlyConfirmedRevisions = head.Confirmed - site.Confirmed;
        var freesHistory = hasPassedWrites || newlyConfirmedRevisions >= MinRevisionsToStore;
        // Sites that share no table hold no history for each other.
        var sharesTables = !head.Tables.IsEmpty;
        // A client's session may wait for a stored position, in two more cases. Its token may name a third site, whose
        // position the other site relays. Or it may name a revision that only stored a position, if that site has had
        // more than MaxSkipped of those in a row (see SharedRevision).
        var hasNewThirdSitePositions = !(RelayedAfter(site, head) ?? []).SequenceEqual(site.Relayed ?? []);
        var isBeyondSearch = head.Next - site.Position > SharedRevision.MaxSkipped;
        var helpsSessions = hasNewThirdSitePositions || isBeyondSearch;
        return (freesHistory || helpsSessions) && sharesTables && cursor.SinceStored >= _minStoreInterval;
    }

    /// <summary>
    /// The other site's positions in the logs of third sites, to store with a page. Those in its head are as of the
    /// other site's newest revision, so they count only if the page reaches that.
    /// </summary>
    private static ImmutableArray<SitePosition>? RelayedAfter(SiteRow site, PageHead head) =>
        head.Next > head.Revision ? head.Relayed : site.Relayed;
}
