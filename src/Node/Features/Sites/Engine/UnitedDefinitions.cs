using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Merges the changes that two sites have made to a shared table's definition. If one site adds the column a while the
/// other adds b, both end up with a and b. Each site records its <see cref="DefinitionChanges"/>, and this class
/// applies their union. <see cref="DefinitionSync"/> calls it for each table that the other site advertises.
/// </summary>
/// <remarks>
/// The rest is decided by the edition, a definition's version number (<see cref="DefinitionChooser"/>): the order of
/// the sites, a site that leaves, and the changes that were made before all sites had reported their format.
/// </remarks>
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
            || (here.IsFree, here.Key, here.Conflicts) != (remote.IsFree, remote.Key, remote.Conflicts)
        )
        {
            return (table, remote);
        }

        // Tables that were defined independently, for different owners, have no common ancestor.
        var (isSameTable, isEmpty) = ReadFacts(table, advertised, remote);
        if (!isSameTable && here.Sites[0] != remote.Sites[0])
        {
            return (table, remote);
        }

        // 1. Apply the union to both definitions, so that this site also knows what the other one will compute.
        var (ownChanges, remoteChanges) = (DefinitionChanges.Of(here), DefinitionChanges.Parse(advertised.Changes));
        var union = ownChanges.With(remoteChanges);
        var nextRemote = remote;
        var conflictingColumn =
            union.ApplyTo(here, out var nextLocal)
            ?? union.ApplyTo(remote, out nextRemote)
            ?? (isEmpty ? null : FindNarrowed(here, ownChanges, nextLocal))
            ?? FindNarrowed(remote, remoteChanges, nextRemote);
        var fault = conflictingColumn is null
            ? RemoteDefinitions.Validate(table.Name, nextLocal, self.Name, head.Site.Name)
            : new ValidationError(
                $"the column {conflictingColumn}",
                "has different types, merge rules or defaults at the sites"
            );
        if (fault is not null)
        {
            var owner = local.ReadFailovers().OwnerOf(here, self.Name);
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfContradiction(table.Name, fault, owner));
        }

        // 2. Merge the lists of sites.
        var united = isSameTable ? UniteSites(union, (nextLocal, ownChanges), (nextRemote, remoteChanges)) : null;
        if (united is { Length: > SitesDefinition.MaxSites } tooMany)
        {
            var owner = local.ReadFailovers().OwnerOf(here, self.Name);
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfTooManySites(table.Name, tooMany, owner));
        }

        if (
            united is { } sites
            && RemoteDefinitions.Validate(table.Name, nextLocal with { Sites = sites }, self.Name, head.Site.Name)
                is null
        )
        {
            // Both sites compute this edition. It is later than both, and does not look as if it overruled either.
            var edition = here.Sharing.Edition + remote.Sharing.Edition;
            nextLocal = nextLocal with { Sites = sites, Sharing = nextLocal.Sharing with { Edition = edition } };
            nextRemote = nextRemote with { Sites = sites, Sharing = nextRemote.Sharing with { Edition = edition } };
        }

        // 3. Merge the records of removed columns. Only the site that removed a column last knows whether that was on
        // purpose, so its record comes first, and wins.
        var removedThere = remote.FormerColumns.Where(one => remoteChanges.Overrules(ownChanges, one));
        nextLocal = nextLocal with { FormerColumns = [.. removedThere, .. nextLocal.FormerColumns] };
        nextRemote = nextRemote with
        {
            FormerColumns = FormerColumn.WithOmissionsOf(nextLocal, nextRemote.FormerColumns),
        };
        var hasChanged = nextLocal.Sharing != here.Sharing;
        return (hasChanged ? await local.DefineAsync(table.Name, table, nextLocal, stop) : table, nextRemote);

        // Finds a column whose stored values would no longer fit. A site may have a column that its recorded changes
        // don't mention, and the other site's column of that name must not replace it.
        string? FindNarrowed(TableDefinition before, DefinitionChanges known, TableDefinition after) =>
            (
                from old in before.IsFree ? [] : before.Columns
                where !known.HasChanged(old.Name) && (!isSameTable || union.IsNew(old.Name))
                where after.Find(old.Name) is { } column && !DefinitionChanges.Accepts(column, old)
                select old.Name
            ).FirstOrDefault();
    }

    /// <summary>Makes a definition that has won by its edition agree with its recorded changes.</summary>
    /// <param name="table">The table here; null for none.</param>
    public static TableDefinition Complete(
        OwnSite self,
        AdvertisedTable advertised,
        Table? table,
        TableDefinition chosen
    )
    {
        var text = table is null ? advertised.Changes : chosen.Sharing.Changes;
        if (text is null)
        {
            return chosen;
        }

        var changes = DefinitionChanges.Parse(text);
        _ = changes.ApplyTo(chosen, out var changed);

        // If the changes would give another definition, record the difference as a change by this site.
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
        Table? table,
        TableDefinition remote,
        CancellationToken stop
    )
    {
        if (
            remote.FormerColumns.IsEmpty
            || table is not { Definition: { Sites: [var first, ..] } here }
            || first == self.Name
        )
        {
            return table;
        }

        var formerColumns = FormerColumn.Unite(here, remote.FormerColumns);
        return formerColumns.SequenceEqual(here.FormerColumns)
            ? table
            : await local.DefineAsync(table.Name, table, here with { FormerColumns = formerColumns }, stop);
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
        if (one.Sites.SequenceEqual(other.Sites) || !SitesDefinition.IsSameShape(one, other))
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

    /// <summary>Whether both sites' tables have a common ancestor, and whether the local one has no rows.</summary>
    private (bool IsSameTable, bool IsEmpty) ReadFacts(Table table, AdvertisedTable advertised, TableDefinition remote)
    {
        using var rows = local.Store.Read();
        var lineage = TableLineage.OfSharing(TableLineage.Read(rows, table.Name).Text, table.Definition.Sharing);
        return (
            lineage.IsSameTable(TableLineage.OfSharing(advertised.Lineage, remote.Sharing)),
            rows.SizeOf(table.Name).Rows == 0
        );
    }
}
