using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Part of step 2 of <see cref="SiteLink"/>: handles a shared table that another site no longer advertises. Without it,
/// this site would keep waiting for a site that has left, and could never remove the table's tombstones. Each page
/// (response) from that site starts with a head, which lists the tables that it shares with this one. Either that site
/// has left the table, or this site was removed from it. Confusing the two would remove the wrong site, so the
/// definition changes only when the head shows which it is. Until then, that site is called silent about the table.
/// </summary>
/// <remarks>
/// Example: sites A, B and C share <c>orders</c>, and the pages that B sends to A stop listing it. If B no longer
/// shares it at all, B has left, and A removes B from the definition. If B still shares it with C under a newer
/// definition (a higher <c>Edition</c>), A was removed, and stops sharing the table. Otherwise A waits.
/// <para>
/// Here <c>self</c> is this site, and <c>site</c> is the local row about the other one. Its list <c>Copied</c> has an
/// entry for each table that was copied from there, with the ids (bases) that the two sites drew when they started to
/// share it: <c>LocalBase</c> and <c>RemoteBase</c>. While the reason for a departure is unknown, the entry is
/// silenced: <c>LocalBase</c> moves to <c>SilencedBase</c>, which stops the table's replication. Once the reason is
/// known, the entry is removed.
/// </para>
/// </remarks>
internal sealed class Departures(LocalSite local)
{
    /// <summary>Why the other site no longer advertises a table.</summary>
    private enum Reason
    {
        Unknown,
        OtherSiteLeft,
        ThisSiteWasRemoved,
    }

    /// <summary>
    /// Stops following the tables that a page's head lacks, and changes their definitions as the head indicates.
    /// </summary>
    /// <returns>Whether the site's row was written. The link then discards the page, and requests it again.</returns>
    public async Task<bool> HandleAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        var hasNewId = head.Site.Id != site.Id;
        var hasLostRevisions = head.Revision < site.Position;
        if (hasNewId || hasLostRevisions)
        {
            // The other site was restored or rolled back. It may have lost the table instead of leaving it.
            return false;
        }

        // First the rare case of tables that were never copied from that site, and then those that were.
        await HandleLeftBeforeCopyAsync(self, site, head, stop);
        var advertised = head.Tables.Select(static table => table.Name).ToHashSet(StringComparer.Ordinal);
        var copied = site.Copied;
        foreach (var copy in site.Copied.Where(copy => !advertised.Contains(copy.Table)))
        {
            var isResolved = await TryResolveDepartureAsync(self, site, head, copy, stop);
            copied = isResolved ? copied.Remove(copy) : copied.Replace(copy, copy.Silenced());
        }

        if (copied.SequenceEqual(site.Copied))
        {
            return false;
        }

        _ = await local.StoreRowAsync(site with { Copied = copied }, stop);
        return true;
    }

    /// <summary>The error for a table that the other site is silent about; null if there is none.</summary>
    public static LinkException? FindSilentTableError(SiteRow site, PageHead head)
    {
        // An entry is also silenced while the two definitions don't fit. But that table is still advertised.
        var silent = site.Copied.FirstOrDefault(copy => copy.SilencedBase != 0 && !IsAdvertised(head, copy.Table));
        if (silent is not { Table: var table })
        {
            return null;
        }

        return new LinkException(
            LinkReason.Definition,
            $"the remote site no longer shares {table} with this site, for an unknown reason. If this site was "
                + $"removed from the table, run 'raftctl table unshare {table}'. If {site.Name} has left, define the "
                + $"table without it by PUT /v1/tables/{table}?force=true"
        );
    }

    /// <summary>Brings the local definition in line with the fact that the site no longer advertises a table.</summary>
    /// <returns>False if the reason is still unknown, so that a later page must decide.</returns>
    private async ValueTask<bool> TryResolveDepartureAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        CopiedTable copy,
        CancellationToken stop
    )
    {
        if (FindTableStillSharedWith(site, copy) is not { } table)
        {
            // The local definition already agrees that the two sites don't share it.
            return true;
        }

        var areThirdSitesSilent = AreThirdSitesSilent(table, self, site);
        var current = table.Definition;
        var newDefinition = FindReason(current, copy, head) switch
        {
            Reason.OtherSiteLeft => SitesDefinition.Without(current, site.Name, self.Name),
            Reason.ThisSiteWasRemoved => SitesDefinition.Unshared(current),
            // The reason no longer matters if no site is left to share the table with.
            _ => areThirdSitesSilent ? SitesDefinition.Unshared(current) : null,
        };
        if (newDefinition is null)
        {
            return false;
        }

        // IsImplied only causes a warning: a client there ended the sharing by omitting "sites", maybe by mistake.
        var isImplied = head.LeftTables?.Any(left => left.Name == table.Name && left.IsImplied) == true;
        _ = await local.DefineAsync(
            table.Name,
            table,
            EndedSharing.RetainMergeRules(current, newDefinition),
            isImplied,
            stop
        );
        return true;
    }

    private static Reason FindReason(TableDefinition current, CopiedTable copy, PageHead head)
    {
        // The other site has left if it no longer shares the table with any site.
        if (
            head.SharedWithOthersOnly?.FirstOrDefault(sharing => sharing.Base == copy.RemoteBase) is not { } stillShared
        )
        {
            return Reason.OtherSiteLeft;
        }

        // It shares the table under a definition that omits this site. That counts only if it is the newer one.
        return stillShared.Edition > current.Sharing.Edition ? Reason.ThisSiteWasRemoved : Reason.Unknown;
    }

    /// <summary>
    /// The local table of an entry. Null if that no longer names the other site, or was dropped or shared anew since.
    /// </summary>
    private Table? FindTableStillSharedWith(SiteRow site, CopiedTable copy)
    {
        if (local.FindTable(copy.Table) is not { } table)
        {
            return null;
        }

        var isOfCurrentSharing = copy.LocalBase == table.Definition.Sharing.Base || IsSilenced(copy, table);
        return isOfCurrentSharing && table.Definition.Sites.Contains(site.Name) ? table : null;
    }

    private static bool IsAdvertised(PageHead head, string table) =>
        head.Tables.Any(advertised => advertised.Name == table);

    /// <summary>Whether the entry was silenced under the table's current sharing.</summary>
    private static bool IsSilenced(CopiedTable copy, Table table) =>
        copy.SilencedBase != 0 && copy.SilencedBase == table.Definition.Sharing.Base;

    /// <summary>
    /// Removes the other site from the tables that it left before this site had copied them. Such a table has no entry
    /// in <c>Copied</c>, so only the head's <c>LeftTables</c> reveals the departure.
    /// </summary>
    private async Task HandleLeftBeforeCopyAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        foreach (var left in head.LeftTables ?? [])
        {
            // The name comes from another cluster, so it is validated before it is looked up.
            if (!TableNames.IsValid(left.Name) || local.FindTable(left.Name) is not { } table)
            {
                continue;
            }

            // HandleAsync decides about a table that was copied.
            if (site.Copied.Any(copy => copy.Table == left.Name))
            {
                continue;
            }

            var current = table.Definition;
            var isAboutCurrentSharing = current.Sharing.Base == left.RequesterBase && current.Sites.Contains(site.Name);

            // Confirmed is the local revision up to which the other site has the changes. If it lacks the current
            // definition, its report may be out of date, because that definition may have added it again.
            var knowsCurrentDefinition = head.Confirmed >= table.Revision;
            if (isAboutCurrentSharing && knowsCurrentDefinition)
            {
                var newDefinition = EndedSharing.RetainMergeRules(
                    current,
                    SitesDefinition.Without(current, site.Name, self.Name)
                );
                _ = await local.DefineAsync(table.Name, table, newDefinition, left.IsImplied, stop);
            }
        }
    }

    /// <summary>Whether all third sites of the table have stopped advertising it too; true if it has none.</summary>
    private bool AreThirdSitesSilent(Table table, OwnSite self, SiteRow site)
    {
        using var rows = local.Store.Read();
        var thirdSites = table.Definition.Sites.Where(other => other != self.Name && other != site.Name);
        return thirdSites.All(third => HasSilencedEntry(third) && !StillAdvertises(third));

        bool HasSilencedEntry(string third) =>
            SiteRow.Read(rows, third)?.Copied.Any(copy => IsSilenced(copy, table)) == true;

        bool StillAdvertises(string third) =>
            local.AdvertisedBy(third)?.Any(advertised => advertised.Name == table.Name) == true;
    }

    /// <summary>
    /// The only method for the sending side. It builds <c>LeftTables</c> for the head of a page to another site: the
    /// tables that this site has copied from there, and no longer shares; null for none.
    /// </summary>
    /// <param name="shared">The names of all tables that this site shares.</param>
    /// <param name="findTable">Finds a local table; null if it was dropped.</param>
    public static ImmutableArray<LeftTable>? FindLeft(
        SiteRow site,
        HashSet<string> shared,
        Func<string, Table?> findTable
    )
    {
        var left = site
            .Copied.Where(copy => !shared.Contains(copy.Table))
            .Select(copy => new LeftTable(copy.Table, copy.RemoteBase)
            {
                IsImplied = findTable(copy.Table)?.Definition.SharingEnd is { IsImplied: true },
            })
            .ToImmutableArray();
        return left.IsEmpty ? null : left;
    }
}
