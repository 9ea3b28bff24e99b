using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Fences this site after a failover: it stops writing as soon as another site reports that it is a standby, or is no
/// longer the home (the only writer) of some rows. That report is in the head of a page, the first part of a
/// replication response. This runs before the page's changes are received, so no backlog, copy or full disk delays it.
/// </summary>
internal static class WriteFence
{
    /// <summary>Heads share the instance of an unchanged table, so each definition is parsed once.</summary>
    private static readonly ConditionalWeakTable<AdvertisedTable, TableDefinition> _parsedDefinitions = [];

    /// <param name="mayLoseHomes">False if no table has homes, or both sites are known to have the same.</param>
    public static async Task ApplyAsync(
        LocalSite local,
        string self,
        SiteRow site,
        PageHead head,
        bool mayLoseHomes,
        CancellationToken stop
    )
    {
        // Store the sender's lock guards first, because the steps below may let this site write the guarded rows.
        await ReceivedOffers.StoreAsync(local, site, head, stop);

        // Store the failovers that the sender knows of.
        if (head.Failovers is { } reported && MergeIfNew(local, self, reported, head.Replaced) is { } merged)
        {
            await local.StoreAsync(merged, stop);
            local.Wake();
        }

        if (mayLoseHomes)
        {
            _ = await DropLostHomesAsync(local, self, site.Name, FindOwnHomes(local, self, site, head), stop);
        }
    }

    /// <summary>Gives up the homes that the other site's definitions have moved away from this site.</summary>
    /// <returns>Whether a definition has changed.</returns>
    public static async Task<bool> DropLostHomesAsync(
        LocalSite local,
        string self,
        string site,
        IEnumerable<LinkedTable> tables,
        CancellationToken stop
    )
    {
        var moves = tables
            .Where(static table => table.HasOtherHomes)
            .Select(table =>
                table.WithHomes(
                    HomeDefinition.MergeLosses(table.Local.Definition.Homes, table.RemoteDefinition.Homes, self, site)
                )
            )
            .ToList();
        return moves.Count > 0 && await local.MoveHomesAsync(self, local.ReadFailovers(), moves, stop);
    }

    private static KnownFailovers? MergeIfNew(
        LocalSite local,
        string self,
        ImmutableArray<SiteFailover> reported,
        SiteFailover? replaced
    )
    {
        if (!reported.All(IsValid) || (replaced is not null && !IsValid(replaced)))
        {
            throw new LinkException(LinkReason.Malformed, "the remote site reports an invalid failover");
        }

        // Ignore a failover with an unknown site, because this site would end it. A new cluster waits for that link.
        using var rows = local.Store.Read();
        var known = KnownFailovers.Read(rows);
        var unknown = reported
            .Except(known.All)
            .Where(one =>
                one.PartnerOf(self) is not { } partner || FailoverSteps.IsKnown(rows, local.Definitions, partner)
            );
        var merged = known.With(self, unknown);

        // Only the two sites of a failover know that it had not ended. The standby may never have heard of it.
        var earlier = replaced is null ? known.All : known.All.Add(replaced);
        merged = merged.WithReplaced(earlier.Where(one => one.PartnerOf(self) is not null));

        var isKnown =
            merged.All.SequenceEqual(known.All) && (merged.Replaced ?? []).SequenceEqual(known.Replaced ?? []);
        return isKnown ? null : merged;
    }

    private static bool IsValid(SiteFailover? one) =>
        one is { Turn: > 0 and < SiteFailover.MaxTurn }
        && Enum.IsDefined(one.Phase)
        && NodeName.IsValid(one.Site)
        && NodeName.IsValid(one.To)
        && one.Site != one.To;

    /// <summary>
    /// The tables of a head in which this site is a home. A copy in either direction must prove that the two tables
    /// have more in common than their name.
    /// </summary>
    private static List<LinkedTable> FindOwnHomes(LocalSite local, string self, SiteRow site, PageHead head)
    {
        using var rows = local.Store.Read();
        var found = new List<LinkedTable>();
        foreach (var advertised in head.Tables.Where(static table => TableNames.IsValid(table.Name)))
        {
            if (
                local.Definitions.Find(rows, advertised.Name, rows.Position.Revision)
                    is not { Definition: var here } table
                || !here.Sites.Contains(site.Name)
                || !here.HasHomeAt(self)
            )
            {
                continue;
            }

            var remote = _parsedDefinitions.GetValue(
                advertised,
                static one => StoredDefinition.Read(Encoding.UTF8.GetBytes(one.Definition))
            );
            var id = here.Sharing.Base;
            var wasCopiedThere = advertised.CopiedRequesterBase == id;
            var wasCopiedHere = site.Copied.Any(copy =>
                copy.RemoteBase == remote.Sharing.Base && (copy.LocalBase == id || copy.SilencedBase == id)
            );
            if (wasCopiedThere || wasCopiedHere)
            {
                found.Add(new LinkedTable(table, remote, advertised));
            }
        }

        return found;
    }
}
