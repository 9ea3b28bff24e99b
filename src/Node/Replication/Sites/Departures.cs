using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Handles a shared table that another site no longer advertises in the heads of its pages. Either that site has left
/// the table, or this site was removed from it. Confusing the two would remove the wrong site, so the definition
/// changes only when the head shows which it is. Until then, that site is marked as silent about the table.
/// </summary>
/// <remarks>
/// Example: eu, us and asia share <c>orders</c>, and the pages that us sends to eu stop listing it. If us no longer
/// shares it at all, us has left, and eu removes us from the definition. If us still shares it with asia under a higher
/// edition, eu was removed, and stops sharing the table. Otherwise eu waits.
/// </remarks>
/// <param name="local">This cluster.</param>
internal sealed class Departures(LocalSite local)
{
    /// <summary>
    /// Stops following the tables that a page's head lacks, and changes their definitions as the head indicates.
    /// </summary>
    /// <returns>Whether the site's row was written.</returns>
    public async Task<bool> HandleAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        if (head.Site.Id != site.Id || head.Revision < site.Position)
        {
            // The other site was restored or rolled back. It may have lost the table instead of leaving it.
            return false;
        }

        await HandleLeftBeforeCopyAsync(self, site, head, stop);
        var advertised = head.Tables.Select(static table => table.Name).ToHashSet(StringComparer.Ordinal);
        var copied = site.Copied;
        foreach (var copy in site.Copied.Where(copy => !advertised.Contains(copy.Table)))
        {
            var isUndecided = false;
            if (
                local.FindTable(copy.Table) is { } table
                && IsOfCurrentSharing(copy, table)
                && table.Definition.Sites.Contains(site.Name)
            )
            {
                var newDefinition = DefinitionAfterDeparture(
                    table.Definition,
                    self.Name,
                    site.Name,
                    copy.There,
                    head,
                    AreOthersSilent(table, self, site)
                );
                isUndecided = newDefinition is null;
                if (newDefinition is not null)
                {
                    _ = await local.DefineAsync(table.Name, table, WithMergeRulesRetained(table, newDefinition), stop);
                }
            }

            // While the reason is unknown, stop following the table (Here = 0), and remember the local base origin in
            // Silent. One of Here and Silent is always 0, so the | picks the other, also if the entry was silent
            // already.
            copied = isUndecided
                ? copied.Replace(copy, copy with { Here = 0, Silent = copy.Here | copy.Silent })
                : copied.Remove(copy);
        }

        if (copied.SequenceEqual(site.Copied))
        {
            return false;
        }

        _ = await local.ApplyAsync(site with { Copied = copied }, default, [], stop);
        return true;
    }

    /// <summary>
    /// Lists the tables that this site has copied from another site and no longer shares, for
    /// <see cref="PageHead.Left"/>; null for none.
    /// </summary>
    /// <param name="site">The requesting site.</param>
    /// <param name="shared">The names of all tables that this site shares.</param>
    public static ImmutableArray<LeftTable>? FindLeft(SiteRow site, HashSet<string> shared)
    {
        var left = site
            .Copied.Where(copy => !shared.Contains(copy.Table))
            .Select(static copy => new LeftTable(copy.Table, copy.There))
            .ToImmutableArray();
        return left.IsEmpty ? null : left;
    }

    /// <summary>
    /// The error for a table that a site has stopped sending without a reason; null if there is none.
    /// </summary>
    public static LinkException? FindSilentTableError(SiteRow site, PageHead head) =>
        site.Copied.FirstOrDefault(copy =>
            copy.Silent != 0 && head.Tables.All(advertised => advertised.Name != copy.Table)
        )
            is { Table: var table }
            ? new LinkException(
                LinkReason.Definition,
                $"it no longer shares {table} with this site, and has not said why. If this site was taken out, run "
                    + $"'raftctl table unshare {table}'. "
                    + $"If {site.Name} has left, define the table without it by PUT /v1/tables/{table}?force=true"
            )
            : null;

    /// <summary>
    /// The new definition after a site has stopped advertising a table; null while the reason is unknown.
    /// </summary>
    /// <param name="mine">The current definition.</param>
    /// <param name="self">This site's name.</param>
    /// <param name="remoteSite">The other site's name.</param>
    /// <param name="remoteBase">The id (base origin) of its sharing of the table.</param>
    /// <param name="head">The head of its page.</param>
    /// <param name="areOthersSilent">Whether the table's other sites have stopped, too.</param>
    private static TableDefinition? DefinitionAfterDeparture(
        TableDefinition mine,
        string self,
        string remoteSite,
        ulong remoteBase,
        PageHead head,
        bool areOthersSilent
    )
    {
        // The head's list Without has the tables that the other site still shares, but not with this one.
        if (head.Without is not { } without)
        {
            // A site of version 0.2.0 sends no such list. But only the table's owner (the first of its sites) removes
            // sites, so the owner knows that the other one has left.
            if (mine.Sites[0] == self)
            {
                return SitesDefinition.Without(mine, remoteSite, self);
            }
        }
        else if (without.FirstOrDefault(sharing => sharing.Base == remoteBase) is not { } continued)
        {
            // The other site no longer shares the table with any site: it has left.
            return SitesDefinition.Without(mine, remoteSite, self);
        }
        else if (continued.Edition > mine.Sharing.Edition)
        {
            // It still shares the table, under a newer definition that omits this site: this site was removed.
            return SitesDefinition.Unshared(mine);
        }

        // No reason is stated. If all other sites are silent too, no site is left to share with.
        return areOthersSilent ? SitesDefinition.Unshared(mine) : null;
    }

    private static bool IsOfCurrentSharing(CopiedTable copy, Table table) =>
        copy.Here == table.Definition.Sharing.Base || IsSilent(copy, table);

    private static bool IsSilent(CopiedTable copy, Table table) =>
        copy.Silent != 0 && copy.Silent == table.Definition.Sharing.Base;

    /// <summary>
    /// Removes the other site from the tables that it left before this site had copied them. Such a table has no entry
    /// in <c>Copied</c>, so only the head's list <c>Left</c> reveals the departure.
    /// </summary>
    private async Task HandleLeftBeforeCopyAsync(OwnSite self, SiteRow site, PageHead head, CancellationToken stop)
    {
        foreach (var left in head.Left ?? [])
        {
            if (
                !TableNames.IsValid(left.Name)
                || local.FindTable(left.Name) is not { } table
                || site.Copied.Any(copy => copy.Table == left.Name)
            )
            {
                continue;
            }

            // Act only if the other site has received the current local definition. Otherwise its report may be out of
            // date, because that definition may have added it again.
            var mine = table.Definition;
            if (mine.Sharing.Base == left.Base && mine.Sites.Contains(site.Name) && head.Confirmed >= table.Revision)
            {
                var newDefinition = WithMergeRulesRetained(table, SitesDefinition.Without(mine, site.Name, self.Name));
                _ = await local.DefineAsync(table.Name, table, newDefinition, stop);
            }
        }
    }

    private TableDefinition WithMergeRulesRetained(Table table, TableDefinition newDefinition)
    {
        using var rows = local.Store.Read();
        return SharingChange.RetainMergeRules(rows, table.Definition, newDefinition);
    }

    // Whether all third sites of the table have stopped advertising it too.
    private bool AreOthersSilent(Table table, OwnSite self, SiteRow site)
    {
        using var rows = local.Store.Read();
        return table
            .Definition.Sites.Where(other => other != self.Name && other != site.Name)
            .All(other => SiteRow.Read(rows, other)?.Copied.Any(copy => IsSilent(copy, table)) == true);
    }
}
