using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>
/// Follows why another site no longer tells of a table: it has left, or this site was taken out. To mistake one for the
/// other would put a wrong site out, so a definition changes only for what the site states. A table of the same name
/// under a new base origin is another one: the site has left, and has begun anew before this one heard of that.
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="baseOf">Reads the base origin of a table's sharing at the other site.</param>
internal sealed class Departures(LocalSite local, Func<ToldTable, ulong> baseOf)
{
    /// <summary>Stops following the tables that a head lacks, and changes their definitions as it says.</summary>
    /// <returns>Whether the site's row was written.</returns>
    public async Task<bool> FollowAsync(OwnSite own, SiteRow site, PageHead head, CancellationToken stop)
    {
        if (head.Site.Id != site.Id || head.Revision < site.Position)
        {
            // A site that went back in time says nothing of what it has forgotten.
            return false;
        }

        var (tables, copied) = (head.Tables.ToLookup(static table => table.Name, StringComparer.Ordinal), site.Copied);
        var ended = new List<Operation>();
        foreach (var copy in site.Copied)
        {
            // A site of 0.2.0 merges by the name alone, so this one must do so too.
            var told = tables[copy.Table].FirstOrDefault();
            if (told is not null && (head.Without is null || baseOf(told) == copy.There))
            {
                continue;
            }

            var isOpen = false;
            if (local.FindTable(copy.Table) is { } table && copy.IsOf(table)
                && table.Definition.Sites.Contains(site.Name) && !HasJoinedAgain(table, told))
            {
                var after = told is null
                    ? Decide(table, own, site, copy.There, head)
                    : DecideForSuccessor(table, own, site);
                isOpen = after is null;
                _ = after is null ? null : await local.DefineAsync(table.Name, table, WithRules(table, after), stop);
            }

            copied = isOpen
                ? copied.Replace(copy, copy with { Here = 0, Silent = copy.Here | copy.Silent })
                : copied.Remove(copy);
            if (own.Rules is not null && head.Without?.All(sharing => sharing.Base != copy.There) == true)
            {
                ended.Add(EndedSharings.ToPut(copy));
            }
        }

        if (copied.SequenceEqual(site.Copied))
        {
            return false;
        }

        foreach (var some in ended.Chunk(Transaction.MaximumOperations))
        {
            _ = await local.ProposeAsync(new Transaction([], [site.Unchanged()], [.. some], []), stop);
        }

        _ = await local.ApplyAsync(site with { Copied = copied }, default, [], stop);
        return true;
    }

    /// <summary>Ends the sharings that this site had ended before it went back in time.</summary>
    /// <param name="head">What the other site says.</param>
    /// <param name="note">Told the name of each such table.</param>
    /// <param name="stop">Gives up.</param>
    public async Task EndAgainAsync(PageHead head, Action<string> note, CancellationToken stop)
    {
        foreach (var told in head.Tables.Where(static told => told.Ended is not null && TableNames.IsValid(told.Name)))
        {
            if (local.FindTable(told.Name) is { Definition: var mine } table && mine.Sites.Contains(head.Site.Name)
                && SiteIds.Split(told.Ended).Contains(mine.Sharing.Base))
            {
                _ = await local.DefineAsync(table.Name, table, WithRules(table, SitesDefinition.Unshared(mine)), stop);
                note(table.Name);
            }
        }
    }

    /// <summary>Says that a table does not come from a site, which has not said why; null when there is none.</summary>
    public static LinkFault? FindSilence(SiteRow site, PageHead head) =>
        site.Copied.FirstOrDefault(
            copy => copy.Silent != 0 && head.Tables.All(told => told.Name != copy.Table)) is { Table: var table }
            ? new LinkFault(
                LinkReason.Definition,
                $"it no longer shares {table} with this site, and has not said why. If this site was taken out, run "
                + $"'raftctl table unshare {table}'. "
                + $"If {site.Name} has left, define the table without it by PUT /v1/tables/{table}?force=true")
            : null;

    /// <summary>
    /// The definition after a site has stopped to tell of a table; null while nobody can say what it is.
    /// </summary>
    /// <param name="table">The table here.</param>
    /// <param name="own">This site.</param>
    /// <param name="teller">The other one.</param>
    /// <param name="there">The base origin of its sharing.</param>
    /// <param name="head">What it says.</param>
    private TableDefinition? Decide(Table table, OwnSite own, SiteRow teller, ulong there, PageHead head)
    {
        var mine = table.Definition;
        if (head.Without is not { } without)
        {
            // A site of 0.2.0 states nothing. But only the owner takes sites out, so the owner knows that this one has
            // left.
            if (mine.Sites[0] == own.Name)
            {
                return SitesDefinition.Without(mine, teller.Name, own.Name);
            }
        }
        else if (without.FirstOrDefault(sharing => sharing.Base == there) is not { } goesOn)
        {
            return SitesDefinition.Without(mine, teller.Name, own.Name);
        }
        else if (goesOn.Edition > mine.Sharing.Edition)
        {
            return SitesDefinition.Unshared(mine);
        }

        return AreOthersSilent(table, own, teller) ? SitesDefinition.Unshared(mine) : null;
    }

    /// <summary>
    /// The same when the site tells of another table of that name. The owner may have let it in again meanwhile, so
    /// only the owner takes it out.
    /// </summary>
    private TableDefinition? DecideForSuccessor(Table table, OwnSite own, SiteRow teller)
    {
        if (AreOthersSilent(table, own, teller))
        {
            return SitesDefinition.Unshared(table.Definition);
        }

        var isOwner = table.Definition.Sites.Remove(teller.Name)[0] == own.Name;
        return isOwner ? SitesDefinition.Without(table.Definition, teller.Name, own.Name) : null;
    }

    /// <summary>Whether the other site's table has merged with this one, or with one that this one follows.</summary>
    private bool HasJoinedAgain(Table table, ToldTable? told)
    {
        if (told is null)
        {
            return false;
        }

        using var rows = local.Store.Read();
        var followed = SiteRow.ReadAll(rows).Others.SelectMany(static site => site.Copied)
            .Where(copy => copy.Here == table.Definition.Sharing.Base).Select(static copy => copy.There);
        return told.Follows == table.Definition.Sharing.Base || SiteIds.Split(told.Peers).Intersect(followed).Any();
    }

    private TableDefinition WithRules(Table table, TableDefinition after)
    {
        using var rows = local.Store.Read();
        return SharingChange.KeepRules(rows, table.Definition, after);
    }

    private bool AreOthersSilent(Table table, OwnSite own, SiteRow site)
    {
        using var rows = local.Store.Read();
        return table.Definition.Sites.Where(other => other != own.Name && other != site.Name)
            .All(other => SiteRow.Read(rows, other)?.Copied.Any(copy => copy.IsSilentOn(table)) == true);
    }
}
