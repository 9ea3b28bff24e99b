using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Gives a table the <see cref="DefinitionChanges"/> of another site. What those don't cover is left to the editions
/// (<see cref="DefinitionChooser"/>): the order of the sites, a site that leaves, and the changes that were made while
/// a site had an older release.
/// </summary>
internal sealed class UnitedDefinitions(LocalSite local)
{
    /// <summary>Stores the union of both sites' changes.</summary>
    /// <returns>The table afterwards, and the definition that the other site will have after the same step.</returns>
    /// <exception cref="LinkException">The changes contradict each other, and an operator must decide.</exception>
    public async ValueTask<(Table? Local, TableDefinition Remote)> UniteAsync(
        OwnSite self,
        PageHead head,
        AdvertisedTable advertised,
        Table? table,
        TableDefinition remote,
        CancellationToken stop
    )
    {
        if (
            table is not { Definition: { Sites.IsEmpty: false } here }
            || here.Sharing.Changes == advertised.Changes
            || !BothUnite(self, head)
            || (here.IsFree, here.Key, here.Conflicts) != (remote.IsFree, remote.Key, remote.Conflicts)
        )
        {
            return (table, remote);
        }

        // Tables that were defined independently, for different owners, have no common ancestor.
        var (isSameTable, isEmpty) = Compare(table, advertised, remote);
        if (!isSameTable && here.Sites[0] != remote.Sites[0])
        {
            return (table, remote);
        }

        var (own, theirs) = (DefinitionChanges.Of(here), DefinitionChanges.Parse(advertised.Changes));
        var union = own.With(theirs);
        var there = remote;
        var contradiction =
            union.ApplyTo(here, out var united)
            ?? union.ApplyTo(remote, out there)
            ?? (isEmpty ? null : FindNarrowed(here, own, united))
            ?? FindNarrowed(remote, theirs, there);
        var fault = contradiction is null
            ? RemoteDefinitions.Validate(table.Name, united, self.Name, head.Site.Name)
            : new ValidationError(
                $"the column {contradiction}",
                "has different types, merge rules or defaults at the sites"
            );
        if (fault is not null)
        {
            var owner = local.ReadFailovers().OwnerOf(here, self.Name);
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfContradiction(table.Name, fault, owner));
        }

        if (
            isSameTable
            && UniteSites(union, (united, own), (there, theirs)) is { } sites
            && RemoteDefinitions.Validate(table.Name, united with { Sites = sites }, self.Name, head.Site.Name) is null
        )
        {
            // Both sites compute this edition. It is later than both, and does not look as if it overruled either.
            var edition = here.Sharing.Edition + remote.Sharing.Edition;
            united = united with { Sites = sites, Sharing = united.Sharing with { Edition = edition } };
            there = there with { Sites = sites, Sharing = there.Sharing with { Edition = edition } };
        }

        // Only the site that has a column's latest loss knows whether that was on purpose.
        var lost = remote.FormerColumns.Where(one => theirs.Overrules(own, one));
        united = united with { FormerColumns = [.. lost, .. united.FormerColumns] };
        there = there with { FormerColumns = FormerColumn.LostAsIn(united, there.FormerColumns) };
        var isNews = united.Sharing != here.Sharing;
        return (isNews ? await local.DefineAsync(table.Name, table, united, stop) : table, there);

        // A site may have a column of that name from another source, which the union must not replace.
        string? FindNarrowed(TableDefinition before, DefinitionChanges known, TableDefinition after) =>
            (
                from old in before.IsFree ? [] : before.Columns
                where !known.HasChanged(old.Name) && (!isSameTable || union.IsNew(old.Name))
                where after.Find(old.Name) is { } column && !DefinitionChanges.Accepts(column, old)
                select old.Name
            ).FirstOrDefault();
    }

    /// <summary>Completes a definition that the editions have chosen, so that it agrees with its changes.</summary>
    /// <param name="table">The table here; null for none.</param>
    public TableDefinition Complete(
        OwnSite self,
        PageHead head,
        AdvertisedTable advertised,
        Table? table,
        TableDefinition chosen
    )
    {
        var text = table is null && BothUnite(self, head) ? advertised.Changes : chosen.Sharing.Changes;
        if (text is null)
        {
            return chosen;
        }

        var changes = DefinitionChanges.Parse(text);
        _ = changes.ApplyTo(chosen, out var changed);

        // An older site only relays an edition of the owner, which may not have had this site's last changes yet.
        if (table is not null && !BothUnite(self, head) && IsOwnedByUnitingSite(chosen, self))
        {
            return changed;
        }

        var completed = SitesDefinition.IsSameShape(changed, chosen)
            ? changes
            : changes.Record(changed, chosen, self.Id);
        return chosen with { Sharing = chosen.Sharing with { Changes = completed.ToText() } };
    }

    /// <summary>
    /// Stores the other site's former columns, so that this site, which can add and widen columns, does not show their
    /// values. The table's first site keeps its own, because it knows which values it has erased.
    /// </summary>
    /// <returns>The table afterwards.</returns>
    public async ValueTask<Table?> AdoptFormerColumnsAsync(
        OwnSite self,
        PageHead head,
        Table? table,
        TableDefinition remote,
        CancellationToken stop
    )
    {
        if (
            remote.FormerColumns.IsEmpty
            || table is not { Definition: { Sites: [var first, ..] } here }
            || first == self.Name
            || !BothUnite(self, head)
        )
        {
            return table;
        }

        var former = FormerColumn.Unite(here, remote.FormerColumns);
        return former.SequenceEqual(here.FormerColumns)
            ? table
            : await local.DefineAsync(table.Name, table, here with { FormerColumns = former }, stop);
    }

    /// <summary>
    /// The sites of the later edition, with the additions and removals that it lacks. Null if the editions decide.
    /// </summary>
    private static ImmutableArray<string>? UniteSites(
        DefinitionChanges union,
        params (TableDefinition Table, DefinitionChanges Known)[] sides
    )
    {
        var (one, other) = (sides[0].Table, sides[1].Table);
        if (
            one.Sites[0] != other.Sites[0]
            || one.Sites.SequenceEqual(other.Sites)
            || !SitesDefinition.IsSameShape(one, other)
        )
        {
            return null;
        }

        // If the editions are equal, both sites must choose the same list.
        var latest = Math.Max(one.Sharing.Edition, other.Sharing.Edition);
        return sides
            .Where(side => side.Table.Sharing.Edition == latest)
            .OrderBy(static side => string.Join(' ', side.Table.Sites), StringComparer.Ordinal)
            .Select(side => union.CompleteSites(side.Table.Sites, side.Known))
            .FirstOrDefault(static sites => sites is not null);
    }

    private static bool BothUnite(OwnSite self, PageHead head) =>
        PageFeatures.Of(Math.Min(self.Format, head.Site.Format)).UnitedDefinitions;

    private bool IsOwnedByUnitingSite(TableDefinition table, OwnSite self)
    {
        using var rows = local.Store.Read();
        var owner = SiteRow.Read(rows, KnownFailovers.Read(rows).OwnerOf(table, self.Name));
        return PageFeatures.Of(owner?.Format).UnitedDefinitions;
    }

    private (bool IsSameTable, bool IsEmpty) Compare(Table table, AdvertisedTable advertised, TableDefinition remote)
    {
        using var rows = local.Store.Read();
        var lineage = TableLineage.OfSharing(TableLineage.Read(rows, table.Name).Text, table.Definition.Sharing);
        return (
            lineage.IsSameTable(TableLineage.OfSharing(advertised.Lineage, remote.Sharing)),
            rows.SizeOf(table.Name).Rows == 0
        );
    }
}
