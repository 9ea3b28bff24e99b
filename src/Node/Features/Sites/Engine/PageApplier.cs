using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 5 of <see cref="SiteLink"/>: applies a page (one response) of another site's change log, and decides when to
/// store the link's position: the revision of that site up to which its changes are here. The cursor in memory advances
/// with every page. The stored position, in the local row about that site, advances only when that is worth a log
/// entry. The other site is told the stored position, and retains its history from there on. So a position that is
/// stored too rarely keeps that site from compacting, and delays the reads here that wait for one of its writes.
/// </summary>
/// <remarks>
/// Storing a position creates a revision here, which the other sites pull in turn. If each of them then stored its new
/// position too, idle sites would write forever. So a revision that only stores positions does not count as a write,
/// and a link normally passes it only in memory.
/// <para>
/// The changes are buffered in chunks, each of which is applied atomically. Every such write rewrites the site's row,
/// on the condition that it is unchanged. So each write returns the row with its new revision, for the next write.
/// </para>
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
    /// <param name="site">The local row about the other site, which has the stored position.</param>
    /// <param name="page">The head, and the first changes.</param>
    /// <param name="body">Streams the remaining changes.</param>
    /// <param name="tables">The changes of its followed tables are applied. Those of others are skipped.</param>
    /// <param name="deltas">Expands the page's deltas; null if it was requested with whole rows.</param>
    /// <returns>How many transactions the page had.</returns>
    public async Task<int> ApplyAsync(
        SiteRow site,
        SitePage page,
        PageBody body,
        LinkedTables tables,
        DeltaExpander? deltas,
        CancellationToken stop
    )
    {
        var head = page.Head;
        var incoming = new IncomingPage(local, tables.FollowedByName, deltas);
        Expect.That(head.Site.Id == site.Id, "a position counts only under the id that gave it");
        Expect.That(!site.IsSuspended, "a suspended link applies no page");
        await incoming.AddAsync(page.Changes, stop);
        site = await BufferRemainingChangesAsync(site, incoming, body, stop);

        var copied = tables.CopiedAfterPage;
        var hasInvalidatedCopy = !copied.SequenceEqual(site.Copied);

        // Whether the other site has made any write since the stored position: in an earlier page, or in this one.
        // Moved means that the page did more than store positions, and IsAwaited that a client may wait for it here.
        var hasPassedWrites = cursor.HasPassedWrites || head.Moved || head.IsAwaited;
        if (
            ShouldStorePage(site, head, incoming, hasPassedWrites)
            || hasInvalidatedCopy
            || HasEvidence(site, head, tables)
        )
        {
            // This site reports its position to third sites, which store it. While the other site makes no writes, this
            // site keeps reporting the last position from before (IdleSince), so that the third sites have nothing new
            // to store.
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
        ImmutableArray<CopiedTable> copied,
        CancellationToken stop
    )
    {
        site = await incoming.Chunks.ApplyEndedAsync(local, site, incoming.WrittenTables, stop);
        var advanced = site with
        {
            Position = head.Next - 1,
            // Identifies the transaction at that position, to detect a rollback of the other site.
            Mark = head.Last,
            Run = head.Site.Run,
            Confirmed = head.Confirmed,
            Copied = copied,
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
    /// Whether a head has news that is needed once the link has failed: a run for <see cref="SiteClaims"/>, or the
    /// confirmation of a change for <see cref="RivalDefinitions"/>.
    /// </summary>
    private static bool HasEvidence(SiteRow site, PageHead head, LinkedTables tables) =>
        head.Site.Run != site.Run
        || tables.WithOwnChange.Exists(table =>
            table.Local.Revision > site.Confirmed && table.Local.Revision <= head.Confirmed
        );

    /// <summary>Whether a page is worth a log entry.</summary>
    private bool ShouldStorePage(SiteRow site, PageHead head, IncomingPage incoming, bool hasPassedWrites)
    {
        // Two kinds of requests wait until the stored position has passed a write at the other site: a read whose
        // session token names that write (IsAwaited), and a write that this site has forwarded there. They need the
        // position even if no row is new, as when a third site has delivered the write first.
        var isPositionDue = head.IsAwaited || IsPositionDue(site, head, hasPassedWrites);
        var hasRows = incoming.WrittenTables.Count > 0;
        return hasRows || isPositionDue || incoming.MayUnblockForwardedWrite;
    }

    /// <summary>Whether to store the position alone, for a reason that is not urgent.</summary>
    private bool IsPositionDue(SiteRow site, PageHead head, bool hasPassedWrites)
    {
        // This site can compact its own revisions up to the stored Confirmed, which is the position of the other site's
        // link. Sites that share no table hold no history for each other.
        var freesHistory = !head.Tables.IsEmpty && head.Confirmed - site.Confirmed >= MinRevisionsToStore;

        // The other site can compact the writes that the stored position has passed. And after a restart there, a
        // session's token may name any write, even if the two sites share no table.
        var isUseful = hasPassedWrites || freesHistory || MayHelpSessions(site, head);
        return isUseful && cursor.SinceStored >= _minStoreInterval;
    }

    /// <summary>
    /// A client's session token names revisions of other sites, and its read here waits until the stored positions have
    /// passed them. A page with such a revision is normally marked <c>IsAwaited</c>. These two cases have no write.
    /// </summary>
    private static bool MayHelpSessions(SiteRow site, PageHead head)
    {
        // The token names a third site, whose changes arrive through the other site.
        var hasNewThirdSitePositions = !(RelayedAfter(site, head) ?? []).SequenceEqual(site.Relayed ?? []);

        // A token normally names the other site's last write. If that site finds none in its last MaxSkipped revisions,
        // the token names a revision that only stored a position.
        var isFarBehind = head.Next - site.Position > SharedRevision.MaxSkipped;
        return hasNewThirdSitePositions || isFarBehind;
    }

    /// <summary>
    /// The other site's positions in the logs of third sites, to store with a page. Those in its head are as of the
    /// other site's newest revision, so they count only if the page reaches that.
    /// </summary>
    private static ImmutableArray<SitePosition>? RelayedAfter(SiteRow site, PageHead head) =>
        head.Next > head.Revision ? head.Relayed : site.Relayed;
}
