using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Builds the offer (<see cref="Handover"/>) that this site sends to another in the head of each page. It has the
/// guards of this site's locks: the key prefixes that only a lock's holder may write. A site that takes over in a
/// failover needs those to keep protecting the rows. <see cref="ReceivedOffers"/> stores the offers of other sites.
/// </summary>
internal sealed class HandoverOffers(LocalSite local)
{
    /// <summary>A site's own lists always fit, however they are escaped. Relayed ones get the rest.</summary>
    public const int MaxBytes = 2 << 20;

    /// <summary>The last offer to each site.</summary>
    private readonly ConcurrentDictionary<string, CachedOffer> _built = new(StringComparer.Ordinal);

    /// <summary>The current offer to a site; null if there is nothing to offer.</summary>
    public string? To(string site)
    {
        if (!_built.TryGetValue(site, out var offer) || offer.Revision < local.Store.SiteRevisions.Offers)
        {
            using var rows = local.Store.Read();

            // A new position for unchanged guards would make the sites store each other's offers without end.
            var at = rows.Position;
            var asOf = offer.AsOf.Revision < local.Store.SiteRevisions.Guards ? (at.Time, at.Revision) : offer.AsOf;
            _built[site] = offer = new(at.Revision, asOf, Build(rows, site, asOf));
        }

        return offer.Text;
    }

    public static IEnumerable<NamedGuard> OwnGuards(IRowReader rows) =>
        rows.Range(SystemTables.Locks, KeyRange.All, rows.Position.Revision)
            .SelectMany(static row =>
                LockRow.Read(row.Value.Span).Guards.Select(one => new NamedGuard(NameOf(row), one))
            );

    /// <summary>The lists in the stored offers of some sites, including those that they relay.</summary>
    public static IEnumerable<GuardList> ListsFrom(IRowReader rows, IEnumerable<string> senders) =>
        senders.SelectMany(sender =>
            Handover.Of(rows.Get(SystemTables.Sites, Handover.OfferKey(sender), rows.Position.Revision)).Lists(sender)
        );

    private static string NameOf(Row row) => Encoding.UTF8.GetString(row.Key.Span);

    private string? Build(IRowReader rows, string site, (long Time, long Revision) asOf)
    {
        var revision = rows.Position.Revision;
        var state = Handover.Of(rows.Get(SystemTables.Sites, Handover.StateKey(site), revision));
        var tables = local
            .Definitions.SharedWith(rows, site)
            .ToDictionary(static table => table.Name, static table => table.Definition.Sites, StringComparer.Ordinal);
        var guards = OwnGuards(rows)
            .Where(one => tables.ContainsKey(one.Guard.Table))
            .Take(Handover.MaxListed + 1)
            .ToList();
        var listed = Handover.Fit(guards);

        // A list that is cut short is complete for no table, and so replaces no older list.
        var isPartial = guards.Count > listed.Length;
        var offer = state with
        {
            Own = new GuardList
            {
                History = OwnSite.Read(rows) is { } self ? SiteIds.Text(self.Id) : null,
                AsOf = asOf,
                Tables = isPartial ? [] : [.. tables.Keys.Take(Handover.MaxListed)],
                Guards = listed,
            },
            Relayed = [.. FindRelayed(rows, site, tables)],
            IsPartial = isPartial,
            Subscriptions =
                state.Since == 0
                    ? []
                    :
                    [
                        .. rows.Range(SystemTables.Subscriptions, KeyRange.All, revision)
                            .Take(Handover.MaxListed)
                            .Select(NameOf),
                    ],
        };
        var json = offer.ToJson();
        while (json.Length > MaxBytes && !offer.Relayed.IsEmpty)
        {
            offer = offer with { Relayed = offer.Relayed[..^1] };
            json = offer.ToJson();
        }

        // Third sites may relay an older list, which an empty one must replace.
        var hasThirdSites = tables.Values.Any(static sites => sites.Length > 2);
        return !hasThirdSites && offer is { MinFence: 0, Guards.IsEmpty: true } ? null : Encoding.UTF8.GetString(json);
    }

    /// <summary>
    /// The guards of third sites, which this site passes on. It does so before any failover, because it may be
    /// unreachable by then. Not all lists may fit, so those of a site that the receiver has taken over go first.
    /// </summary>
    /// <param name="tables">The tables that are shared with the receiver, and their sites.</param>
    private static IEnumerable<GuardList> FindRelayed(
        IRowReader rows,
        string receiver,
        Dictionary<string, ImmutableArray<string>> tables
    )
    {
        var (self, failovers) = (OwnSite.Read(rows)?.Name, KnownFailovers.Read(rows));
        var thirdSites = tables
            .Values.SelectMany(static sites => sites)
            .Where(site => site != receiver && site != self)
            .Distinct()
            .ToList();

        // The limit on hops ends a list that only circulates, such as that of a site which was replaced.
        return ListsFrom(rows, thirdSites)
            .Where(list => list.Hops < thirdSites.Count && thirdSites.Contains(list.Site!))
            .Select(list => list.Only(tables.ContainsKey) with { Hops = list.Hops + 1 })
            .GroupBy(static list => list.Site!)
            .OrderByDescending(lists => failovers.HasTakenOver(receiver, lists.Key))
            .ThenBy(static lists => lists.Key, StringComparer.Ordinal)
            .SelectMany(static lists => GuardList.Newest(lists));
    }

    /// <param name="Revision">The revision at which it was built.</param>
    /// <param name="AsOf">The position at which its own guards were first read.</param>
    private readonly record struct CachedOffer(long Revision, (long Time, long Revision) AsOf, string? Text);
}
