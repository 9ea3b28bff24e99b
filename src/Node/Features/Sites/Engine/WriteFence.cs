using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Stops this site's writes as soon as a head shows that it is a standby, or has lost a home. It runs on every head,
/// before the page's changes are even received. So no backlog, copy, full disk or waiting table delays it.
/// </summary>
internal static class WriteFence
{
    /// <summary>Heads share the instance of an unchanged table, so each definition is parsed once.</summary>
    private static readonly ConditionalWeakTable<AdvertisedTable, TableDefinition> _parsed = [];

    public static async Task ApplyAsync(
        LocalSite local,
        string self,
        SiteRow site,
        PageHead head,
        CancellationToken stop
    )
    {
        // The guards must be here before a phase or a home lets this site write their rows.
        await HandoverOffers.StoreAsync(local, site, head, stop);

        // No page may raise the state version.
        if (
            head.Failovers is { } shown
            && Writable.At(local.Consensus.StateVersion).Failovers
            && MergeIfNew(local, self, shown, head.Replaced) is { } merged
        )
        {
            await local.StoreAsync(merged, stop);
            local.Wake();
        }

        if (local.Store.HasHomes)
        {
            _ = await DropLostHomesAsync(local, self, site.Name, FindOwnHomes(local, self, site, head), stop);
        }
    }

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
        ImmutableArray<SiteFailover> shown,
        SiteFailover? replaced
    )
    {
        if (!shown.All(IsValid) || (replaced is not null && !IsValid(replaced)))
        {
            throw new LinkException(LinkReason.Malformed, "the remote site reports an invalid failover");
        }

        // A site ends its failover with a site that it does not know. So a new cluster waits for that link.
        using var rows = local.Store.Read();
        var known = KnownFailovers.Read(rows);
        var news = shown
            .Except(known.All)
            .Where(one =>
                one.PartnerOf(self) is not { } partner || FailoverSteps.IsKnown(rows, local.Definitions, partner)
            );
        var merged = known.With(self, news);
        if (Writable.At(local.Consensus.StateVersion).ReplacedFailovers)
        {
            // Only the two sites of a failover know that it had not ended. The standby may never have heard of it.
            var earlier = replaced is null ? known.All : known.All.Add(replaced);
            merged = merged.WithReplaced(earlier.Where(one => one.PartnerOf(self) is not null));
        }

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
                || here.Homes.All(home => home.Site != self)
            )
            {
                continue;
            }

            var remote = _parsed.GetValue(
                advertised,
                static one => StoredDefinition.Read(Encoding.UTF8.GetBytes(one.Definition))
            );
            var id = here.Sharing.Base;
            if (
                advertised.CopiedRequesterBase == id
                || site.Copied.Any(copy =>
                    copy.RemoteBase == remote.Sharing.Base && (copy.LocalBase == id || copy.SilencedBase == id)
                )
            )
            {
                found.Add(new LinkedTable(table, remote, advertised));
            }
        }

        return found;
    }
}
