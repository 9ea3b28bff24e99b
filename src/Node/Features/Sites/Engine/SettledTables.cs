using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Remembers that a link has nothing to do about its tables: the two sites agree on all definitions and homes, and
/// every table is copied. Until one of them changes something, the link skips its checks of each table, so a page costs
/// nothing for the tables that it leaves alone. Not thread-safe.
/// </summary>
internal sealed class SettledTables(LocalSite local)
{
    private (Inputs Inputs, LinkedTables Tables)? _last;

    /// <summary>Returns the link's tables if they are still settled; otherwise null.</summary>
    public LinkedTables? Find(OwnSite self, SiteRow site, PageHead head) =>
        _last is { } last && last.Inputs.Match(InputsOf(self, site, head)) ? last.Tables : null;

    /// <summary>Returns the link's tables, and reconciles their definitions first unless they are settled.</summary>
    public async ValueTask<LinkedTables> FindOrReconcileAsync(
        DefinitionSync definitions,
        OwnSite self,
        SiteRow site,
        PageHead head,
        CancellationToken stop
    )
    {
        if (Find(self, site, head) is { } settled)
        {
            return settled;
        }

        // Read these first, so that a definition which is written meanwhile outdates the result.
        var inputs = InputsOf(self, site, head);
        _last = null;
        var (replicable, problem) = await definitions.ReconcileAsync(self, site, head, stop);
        var tables = new LinkedTables(replicable, problem, site);
        var isSettled =
            tables is { Problem: null, Uncopied.Count: 0, WithOtherHomes.Count: 0 }
            && tables.Followed.Count == site.Copied.Length
            && tables.Followed.TrueForAll(IsAgreed);
        _last = isSettled ? (inputs, tables) : null;
        return tables;
    }

    /// <summary>Between differing definitions, the choice also depends on failovers and on the tables' rows.</summary>
    private static bool IsAgreed(LinkedTable table) =>
        table.Local.Definition.Sharing.Changes == table.Advertised.Changes
        && (
            table.Local.Definition.Sharing.OwnChange is null
            || SitesDefinition.IsSameShape(table.Local.Definition, table.RemoteDefinition)
        );

    private Inputs InputsOf(OwnSite self, SiteRow site, PageHead head)
    {
        using var rows = local.Store.Read();
        return new(rows.CatalogVersion, (self.Name, self.Id), head.Tables, site.Copied, site.Unlisted?.Names ?? []);
    }

    /// <summary>All that the checks of settled tables depend on.</summary>
    private readonly record struct Inputs(
        object? Catalog,
        (string Name, ulong Id) Self,
        ImmutableArray<AdvertisedTable> Advertised,
        ImmutableArray<CopiedTable> Copied,
        ImmutableArray<string> Unlisted
    )
    {
        // An unchanged long list is the same instance, for which SequenceEqual compares no items.
        public bool Match(Inputs other) =>
            Catalog is not null
            && ReferenceEquals(Catalog, other.Catalog)
            && Self == other.Self
            && Advertised.SequenceEqual(other.Advertised)
            && Copied.SequenceEqual(other.Copied)
            && Unlisted.SequenceEqual(other.Unlisted);
    }
}
