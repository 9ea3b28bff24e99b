using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Describes this site's shared tables to one site, in a page's head. It is built again only when a definition, a
/// lineage or the list of copied tables has changed, so that a page costs nothing for the tables that it leaves alone.
/// Immutable.
/// </summary>
internal sealed class Advertisement
{
    private static readonly ConditionalWeakTable<SharedCatalog, ConcurrentDictionary<string, Advertisement>> _bySite =
    [];

    private readonly ImmutableArray<CopiedTable> _copied;

    private Advertisement(IRowReader rows, Definitions definitions, SharedCatalog catalog, SiteRow pulled)
    {
        _copied = pulled.Copied;
        var shared = catalog.Tables.ToLookup(table => table.Definition.Sites.Contains(pulled.Name));
        ByName = shared[true].ToDictionary(static table => table.Name, StringComparer.Ordinal);
        HasThirdSites = shared[true].Any(static table => table.Definition.Sites.Length > 2);
        Tables = Advertise(rows);
        SharedWithOthersOnly =
        [
            .. shared[false]
                .Select(static table => new OtherSharing(
                    table.Definition.Sharing.Base,
                    table.Definition.Sharing.Edition
                )),
        ];
        LeftTables = Departures.FindLeft(
            pulled,
            [.. catalog.ByName.Keys],
            name => definitions.Find(rows, name, rows.Position.Revision)
        );
    }

    /// <summary>The tables that are shared with the site.</summary>
    public Dictionary<string, Table> ByName { get; }

    /// <summary>Whether any of them is shared with a further site.</summary>
    public bool HasThirdSites { get; }

    /// <summary>Their descriptions.</summary>
    public ImmutableArray<AdvertisedTable> Tables { get; }

    /// <inheritdoc cref="PageHead.SharedWithOthersOnly"/>
    public ImmutableArray<OtherSharing> SharedWithOthersOnly { get; }

    /// <inheritdoc cref="PageHead.LeftTables"/>
    public ImmutableArray<LeftTable>? LeftTables { get; }

    /// <param name="pulled">The local row about the site, with the tables that were copied from it.</param>
    public static Advertisement For(IRowReader rows, Definitions definitions, SiteRow pulled)
    {
        var catalog = definitions.SharedCatalogOf(rows);
        var built = _bySite.GetValue(catalog, static _ => new(StringComparer.Ordinal));
        if (!built.TryGetValue(pulled.Name, out var last) || !last._copied.SequenceEqual(pulled.Copied))
        {
            built[pulled.Name] = last = new Advertisement(rows, definitions, catalog, pulled);
        }

        return last;
    }

    private ImmutableArray<AdvertisedTable> Advertise(IRowReader rows)
    {
        // Each site draws an id (a base) when it starts to share a table. This maps a table and its base here to its
        // base at the other site.
        var remoteBases = _copied.ToDictionary(
            static copy => (copy.Table, copy.LocalBase),
            static copy => copy.RemoteBase
        );

        // By the lineage, the other site checks that its table of this name is the same table.
        var lineageOf = TableLineage.TextsOf(rows, ByName.Count);
        return
        [
            .. ByName.Values.Select(table => new AdvertisedTable(
                table.Name,
                AdvertisedTable.TextOf(table.Definition),
                table.Revision,
                // Which of the other site's sharings this site is replicating; 0 until it has copied one.
                CopiedRequesterBase: remoteBases.GetValueOrDefault((table.Name, table.Definition.Sharing.Base))
            )
            {
                Lineage = lineageOf(table.Name),
                Changes = table.Definition.Sharing.Changes,
                Former = AdvertisedTable.FormerTextOf(table.Definition),
            }),
        ];
    }
}
