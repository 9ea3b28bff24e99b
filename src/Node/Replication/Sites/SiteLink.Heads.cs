namespace RaftCluster.Node.Replication.Sites;

/// <content>Reacts to what a page's head reveals about the two sites, before any of its changes is applied.</content>
internal sealed partial class SiteLink
{
    private readonly SiteRollbackDetector _localRollback = new(local);

    /// <summary>Handles a rollback, a departure from a table, a restore, a compaction or an upgrade.</summary>
    /// <param name="self">This site.</param>
    /// <param name="site">What this site has stored about the other one.</param>
    /// <param name="head">What the other site reports now.</param>
    /// <param name="stop">Cancels the writes.</param>
    /// <returns>
    /// Whether it has written something. The link must then drop this page, and continue from the new state.
    /// </returns>
    /// <exception cref="LinkException">The other site was rolled back, and has not taken a new id yet.</exception>
    private async Task<bool> HandleHeadAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        // If the head shows that this site was rolled back, this site takes a new id.
        if (await _localRollback.RecoverAsync(self, head, stop))
        {
            LogSetBack(log, name);
            return true;
        }

        ThrowIfIdIsRetired(site, head);
        // The other site was rolled back if its transaction before this page is not the one that the link has read at
        // that revision. It may then have lost a table, which must not be mistaken for leaving it. Otherwise Departures
        // stops following the tables that the head no longer lists.
        var hasOtherHistory = HistoryMark.Differ(_cursor.Mark, head.Before);
        if (!hasOtherHistory && await new Departures(local).HandleAsync(self, site, head, stop))
        {
            return true;
        }

        // The other site has a new id, or has compacted the revisions that the link requested.
        if (head.Site.Id != site.Id || head.Next == PageHead.Compacted)
        {
            await RestartAsync(site, head, stop);
            return true;
        }

        if (head.Site.Format != site.Format)
        {
            _ = await StoreRemoteFormatAsync(self, site, head, stop);
            return true;
        }

        if (ShouldAdoptNewerRules(self, site, head))
        {
            await local.AdoptRulesAsync(rules: self.Format, stop);
            return true;
        }

        var lastRevisionRead = _cursor.Next - 1;
        if (head.Revision < lastRevisionRead || hasOtherHistory)
        {
            // The other site was rolled back. Go back to the stored position: this site reports that one to it, and it
            // detects its rollback from that. No rows were applied after that position, so nothing is repeated.
            _cursor = default;
            throw LostRevisionError(lastRevisionRead);
        }

        return false;
    }

    /// <summary>Stalls the link while the other site responds under an id that it had already replaced.</summary>
    private static void ThrowIfIdIsRetired(SiteRow site, PageHead head)
    {
        // A site before 0.4.0 does not send IsIdRetired, and would never take a new id, so waiting would not help.
        var willTakeNewId = head.IsIdRetired is not null;
        if (willTakeNewId && site.HasRetired(head.Site.Id))
        {
            throw new LinkException(
                LinkReason.OtherSite,
                "it shows an id that it has retired: its folders were rolled back. "
                    + "It gets a new id when it contacts this site"
            );
        }
    }

    private static LinkException LostRevisionError(long revision) =>
        new(
            LinkReason.OtherSite,
            $"it has lost its revision {revision}: its folders were rolled back. "
                + "It gets a new id when it contacts this site. "
                + "If it runs 0.2.0, upgrade it, or restore it from a backup of itself"
        );

    /// <summary>
    /// Whether to switch to the version of the merge rules that belongs to this site's page format, and has the same
    /// number. The switch prevents a downgrade to 0.2.0, so it waits until a table is shared with a later release.
    /// </summary>
    private static bool ShouldAdoptNewerRules(OwnSite self, SiteRow site, PageHead head)
    {
        // Rules is null for version 1. A site of release 0.2.0 accepts only the first page format.
        var currentRules = self.Rules ?? 1;
        var sharesWithLaterRelease = site.Format >= PageFormats.Second && !head.Tables.IsEmpty;
        return self.Format > currentRules && sharesWithLaterRelease;
    }

    /// <summary>Records that the other site now accepts another page format, as after an upgrade.</summary>
    private Task<SiteRow> StoreRemoteFormatAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        // Only the third format says which rows are on clients' leases. Once both sites accept it, a comparison brings
        // that for the rows which were replicated earlier. A higher round starts one.
        var bothAcceptClientLeases = Math.Min(self.Format, head.Site.Format) >= PageFormats.Third;
        var startsComparison = !site.Copied.IsEmpty && bothAcceptClientLeases;
        var round = startsComparison ? Math.Max(site.Round, head.Round) + 1 : site.Round;
        return local.StoreRowAsync(site with { Format = head.Site.Format, Round = round }, stop);
    }

    /// <summary>
    /// Restarts the link, because the site is new, was restored, or has compacted history that is missing here. All
    /// tables are then copied again.
    /// </summary>
    private async Task RestartAsync(SiteRow site, PageHead head, CancellationToken stop)
    {
        var hasSameId = head.Site.Id == site.Id;
        if (!site.Copied.IsEmpty)
        {
            LogCompares(log, name, hasSameId ? "has dropped changes that are missing here" : "was restored");
        }

        // A copy can't bring a row that was changed and then expired there meanwhile. SiteWarnings reports that risk.
        if (hasSameId && !site.Copied.IsEmpty && SharedLeases.HasDeadlines(local))
        {
            site = site with { GapTime = local.Now };
        }

        // The link is no longer caught up. It continues at the newest revision, and with Copied empty it copies every
        // table again.
        State = State with
        {
            CaughtUpHead = null,
        };
        var restarted = site.WithId(head.Site.Id) with
        {
            Lineage = head.Site.Lineage,
            Position = head.Revision,
            Mark = null,
            Copied = [],
            Confirmed = head.Confirmed,
        };
        _ = await local.StoreRowAsync(restarted, stop);
    }
}
