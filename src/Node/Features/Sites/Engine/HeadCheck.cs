using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Step 2 of <see cref="SiteLink"/>: checks each page (response) from another site, before any of its changes is
/// applied. The page's head has that site's state, and may show that one of the two sites was restored, rolled back or
/// upgraded. A site takes a new id when it is restored, or notices that it was rolled back. Its old revision numbers
/// mean nothing under the new id, so the links to it then start over, and copy all tables again. Without this check, a
/// link at revision 100 would miss the next ten revisions of a site that went back to 90. <c>cursor</c> is the link's
/// position in memory, which may be ahead of the stored one.
/// </summary>
internal sealed partial class HeadCheck(
    LocalSite local,
    LinkCursor cursor,
    LinkStatus status,
    SettledTables settled,
    ILogger log
)
{
    private const byte FirstFormatWithLeases = 3;

    private readonly SiteRollbackDetector _localRollback = new(local);

    /// <summary>Checks every head as soon as it arrives, also during a table copy or a comparison.</summary>
    /// <exception cref="LinkException">
    /// The page is from another cluster or an outdated site, or its clock is too far ahead.
    /// </exception>
    public async Task VerifySenderAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        ThrowIfOtherCluster(site, head);
        var skew = TimeSpan.FromMicroseconds(head.Clock - local.Now);

        // A failover must take effect even if the page is then rejected, or two sites would write the same rows.
        var mayLoseHomes = local.Store.HasHomes && settled.Find(self, site, head) is null;
        await WriteFence.ApplyAsync(local, self.Name, site, head, mayLoseHomes, stop);

        // An outdated site counts as unreachable. Its stored format makes all nodes refuse to forward writes there.
        if (head.Site.Format < SiteFormat.Current)
        {
            await (head.Site.Format == site.Format ? Task.CompletedTask : StoreRemoteFormatAsync(site, head, stop));
            throw new LinkException(LinkReason.Version, SiteFormat.Refusal(site.Name, head.Site.Format));
        }

        status.NoteResponse(head, skew);
        status.NoteMissing(site, head);
        if (skew > IncomingChanges.MaxClockLead)
        {
            throw new LinkException(
                LinkReason.Clock,
                $"the remote site's clock is {(long)skew.TotalSeconds} s ahead of this site's, so its writes would "
                    + "win conflicts for that long: synchronize the clocks"
            );
        }
    }

    /// <summary>Handles a rollback, a departure from a table, a restore, a compaction or an upgrade.</summary>
    /// <param name="storedOther">What this site has stored about the other one.</param>
    /// <returns>
    /// Whether it has written something. The link must then drop this page, and continue from the new state.
    /// </returns>
    /// <exception cref="LinkException">The other site was rolled back, and has not taken a new id yet.</exception>
    public async Task<bool> HandleAsync(OwnSite self, SiteRow storedOther, PageHead head, CancellationToken stop)
    {
        // 1. This site's disks were swapped: the other site knows of writes or of a start that are missing here.
        if (await _localRollback.TakeNewIdIfRolledBackAsync(self, head, stop))
        {
            LogSetBack(log, storedOther.Name);
            return true;
        }

        // 2. The other site was rolled back so far that it uses one of its former ids.
        ThrowIfIdIsRetired(storedOther, head);

        // 3. The other site no longer lists a table. If it was rolled back, it may have lost the table, not left it.
        var hasReusedRevision = HasReusedRevision(head);
        var mayHaveLeft = head.LeftTables is not null || settled.Find(self, storedOther, head) is null;
        if (!hasReusedRevision && mayHaveLeft && await new Departures(local).HandleAsync(self, storedOther, head, stop))
        {
            return true;
        }

        // 4. The link's position is useless: the other site has a new id, or has compacted the requested revisions.
        if (head.Site.Id != storedOther.Id || head.Next == PageHead.Compacted)
        {
            await RestartAsync(storedOther, head, stop);
            return true;
        }

        // 5. The other site was upgraded.
        if (head.Site.Format != storedOther.Format)
        {
            _ = await StoreRemoteFormatAsync(storedOther, head, stop);
            return true;
        }

        // 6. The other site was rolled back, and still has its id. With a new id, case 4 has restarted the link.
        var hasLostRevisions = head.Revision < cursor.LastApplied;
        if (hasLostRevisions || hasReusedRevision)
        {
            RewindCursorAndThrow();
        }

        return false;
    }

    private static void ThrowIfOtherCluster(SiteRow site, PageHead head)
    {
        if (head.Site.Name != site.Name)
        {
            throw new LinkException(
                LinkReason.OtherSite,
                $"the cluster at the remote site's address is called {head.Site.Name}"
            );
        }

        // A restore changes a site's id and keeps its first id, so another first id means another cluster. The site's
        // row has 0 for both until the link has stored the first response.
        if (site.Id != 0 && head.Site.FirstId != site.FirstId)
        {
            throw new LinkException(
                LinkReason.OtherSite,
                $"a different cluster now uses the site name {site.Name}. If it replaces a lost one, run 'raftctl site "
                    + $"remove {site.Name}' and add it again; otherwise rename it"
            );
        }
    }

    /// <summary>
    /// Whether the other site was rolled back, and has written a revision anew. The cursor's <c>Mark</c> identifies the
    /// last transaction that the link has read, and the head's <c>Before</c> the one that the site now has there.
    /// </summary>
    private bool HasReusedRevision(PageHead head) => LinkPosition.Differ(cursor.Mark, head.Before);

    /// <summary>
    /// Rejects the page of a site that was rolled back, and makes the retry start at the stored position.
    /// </summary>
    /// <remarks>
    /// Example: the cursor is at revision 100, and the stored position at 80. If the other site went back to 90, the
    /// link simply continues from 80. If it went back to 70, it sees that this site confirms 80, which it does not
    /// have. So it notices its rollback, and takes a new id.
    /// </remarks>
    /// <exception cref="LinkException">Always.</exception>
    private void RewindCursorAndThrow()
    {
        var lostRevision = cursor.LastApplied;
        cursor.Rewind();
        throw new LinkException(
            LinkReason.OtherSite,
            $"the remote site has lost its revision {lostRevision}: its data directories were rolled back. It gets a "
                + "new id when it contacts this site"
        );
    }

    /// <summary>Stalls the link while the other site responds under an id that it had already replaced.</summary>
    private static void ThrowIfIdIsRetired(SiteRow storedOther, PageHead head)
    {
        if (storedOther.HasRetired(head.Site.Id))
        {
            throw new LinkException(
                LinkReason.OtherSite,
                "the remote site presents an id that it has retired: its data directories were rolled back. It gets "
                    + "a new id when it contacts this site"
            );
        }
    }

    /// <summary>Records that the other site now accepts another page format, as after an upgrade.</summary>
    private Task<SiteRow> StoreRemoteFormatAsync(SiteRow storedOther, PageHead head, CancellationToken stop)
    {
        // Comparisons of both sites' rows are numbered (Round). Storing a number that neither site has used starts one.
        var round = NeedsComparisonAfterUpgrade(storedOther, head)
            ? Math.Max(storedOther.Round, head.Round) + 1
            : storedOther.Round;
        return local.StoreRowAsync(storedOther with { Format = head.Site.Format, Round = round }, stop);
    }

    /// <summary>
    /// The rows that pages of formats 1 and 2 have brought don't say which are on clients' leases. A comparison must
    /// fetch that for the tables which are already copied.
    /// </summary>
    private static bool NeedsComparisonAfterUpgrade(SiteRow storedOther, PageHead head) =>
        !storedOther.Copied.IsEmpty
        && storedOther.Format < FirstFormatWithLeases
        && head.Site.Format >= FirstFormatWithLeases;

    /// <summary>
    /// Restarts the link, because the site is new, was restored, or has compacted history that is missing here. All
    /// tables are then copied again. <c>SiteLink</c> calls this too, when an initial copy meets such a compaction.
    /// </summary>
    public async Task RestartAsync(SiteRow storedOther, PageHead head, CancellationToken stop)
    {
        // With the same id, the cause is the compaction. A new site has no copied tables, and nothing to report.
        var hasSameId = head.Site.Id == storedOther.Id;
        var hasCopiedTables = !storedOther.Copied.IsEmpty;
        if (hasCopiedTables)
        {
            LogCompares(
                log,
                storedOther.Name,
                hasSameId ? "has compacted changes that are missing here" : "was restored"
            );
        }

        // If rows have TTLs, the compacted revisions may have changed one that has since expired there. If a site was
        // outdated then, no copy brings that change back. GapTime makes SiteWarnings report this risk.
        if (hasSameId && hasCopiedTables && SharedLeases.MayMissExpiredWrites(local))
        {
            storedOther = storedOther with { GapTime = local.Now };
        }

        // As after any interruption, also request the changes that came from this site (the echo), in case it has lost
        // them itself.
        cursor.RestartEcho();
        status.NoteRestart();

        // Continue at the newest revision. With Copied empty, the link copies every table again.
        var restarted = storedOther.WithId(head.Site.Id) with
        {
            FirstId = head.Site.FirstId,
            Position = head.Revision,
            Mark = null,
            Copied = [],
            Confirmed = head.Confirmed,
        };
        _ = await local.StoreRowAsync(restarted, stop);
    }

    [LoggerMessage(
        2303,
        LogLevel.Warning,
        "the site {Site} {Why}: all tables that are shared with it will be compared"
    )]
    private static partial void LogCompares(ILogger log, string site, string why);

    [LoggerMessage(
        2320,
        LogLevel.Warning,
        "the data directories of this site were rolled back, as the site {Site} shows: this site now has a new id, "
            + "and all shared tables will be compared"
    )]
    private static partial void LogSetBack(ILogger log, string site);
}
