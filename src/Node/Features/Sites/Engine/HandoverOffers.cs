using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Builds this site's offers (<see cref="Handover"/>) for the heads of pages, and stores those of others.
/// </summary>
internal sealed class HandoverOffers(LocalSite local)
{
    /// <summary>A site's own lists always fit, however they are escaped. Relayed ones get the rest.</summary>
    private const int MaxBytes = 2 << 20;

    private const int MaxReplaced = 8;

    private readonly ConcurrentDictionary<
        string,
        (long Revision, (long Time, long Revision) AsOf, string? Text)
    > _built = new(StringComparer.Ordinal);

    /// <summary>Stores the offer in a head, if it is newer than the stored one.</summary>
    /// <remarks>
    /// Each stored offer changes what this site relays, and the stores must end whichever nodes respond.
    /// So a stored offer never goes back: neither to an earlier page, nor to an earlier position of the same guards.
    /// </remarks>
    public static async Task StoreAsync(LocalSite local, SiteRow site, PageHead head, CancellationToken stop)
    {
        // A node of that site that lags has an earlier offer.
        var isOutdated = head.Site.Id == site.Id && head.Revision < site.Position;
        if (isOutdated || !Writable.At(local.Consensus.StateVersion).Handovers)
        {
            return;
        }

        var (key, offer) = (Handover.OfferKey(site.Name), Encoding.UTF8.GetBytes(head.Offer ?? ""));
        using (var rows = local.Store.Read())
        {
            var stored = rows.Get(SystemTables.Sites, key, rows.Position.Revision)?.Value ?? default;
            if (Handover.IsCopy(stored.Span, offer))
            {
                return;
            }

            if (offer.Length > MaxBytes || !IsValid(offer))
            {
                throw new LinkException(LinkReason.Malformed, "the remote site reports invalid lock guards");
            }

            // A lower revision at a later time comes from a rollback, not from a node that lags.
            var known = Handover.Read(stored.Span);
            if (
                known.Own.History == HistoryOf(head.Site)
                && head.Revision < known.Seen.Revision
                && head.Time <= known.Seen.Time
            )
            {
                return;
            }

            // During a failover the old offer stays, so that the standby's first one shows which guards it has dropped.
            var state = Handover.Of(rows.Get(SystemTables.Sites, Handover.StateKey(site.Name), rows.Position.Revision));
            var next = KeepLaterPosition(Handover.Read(offer), known.Own) with
            {
                Seen = known.Seen,
                Replaces = FindReplaced(site, head, known),
            };
            if (offer.Length == 0 ? state.Since > 0 : !IsNews(rows, next, stored.Span))
            {
                return;
            }

            offer = offer.Length == 0 ? offer : (next with { Seen = (head.Time, head.Revision) }).ToJson();
        }

        await local.StoreOfferAsync(
            offer.Length == 0
                ? new Operation.Delete(SystemTables.Sites, key)
                : new Operation.Put(SystemTables.Sites, key, offer, SystemTables.ContentType),
            stop
        );
    }

    /// <summary>The current offer to a site; null if there is nothing to offer.</summary>
    public string? To(string site)
    {
        // An older node of this site sends no offer, and the receiver would store and delete this one in turns.
        if (!Writable.At(local.Consensus.StateVersion).Handovers)
        {
            return null;
        }

        if (!_built.TryGetValue(site, out var offer) || offer.Revision < local.Store.SiteRevisions.Offers)
        {
            using var rows = local.Store.Read();

            // A new position for unchanged guards would make the sites store each other's offers without end.
            var at = rows.Position;
            var asOf = offer.AsOf.Revision < local.Store.SiteRevisions.Guards ? (at.Time, at.Revision) : offer.AsOf;
            _built[site] = offer = (at.Revision, asOf, Build(rows, site, asOf));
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

    /// <summary>The ids that a site had before the one in its head. The stored offer outlasts its removal.</summary>
    private static ImmutableArray<string> FindReplaced(SiteRow site, PageHead head, Handover known)
    {
        var current = HistoryOf(head.Site);
        if (known.Own.History == current)
        {
            return known.Replaces;
        }

        var earlier = known
            .Replaces.Append(known.Own.History)
            .Append(site.Id == 0 ? null : SiteIds.Text(site.Id))
            .Except([current])
            .OfType<string>();
        return site.HasRetired(head.Site.Id) ? [] : [.. earlier.TakeLast(MaxReplaced)];
    }

    private static bool IsNews(IRowReader rows, Handover offer, ReadOnlySpan<byte> stored)
    {
        if (stored.IsEmpty)
        {
            // An empty list matters only if it can replace an older one.
            var offers = KeyRange.Prefix(Handover.OfferPrefix.ToArray());
            return offer is not { MinFence: 0, Guards.IsEmpty: true, Relayed.IsEmpty: true, Replaces.IsEmpty: true }
                || rows.Range(SystemTables.Sites, offers, rows.Position.Revision).Any();
        }

        return !stored.SequenceEqual(offer.ToJson());
    }

    /// <summary>The nodes of a site give different positions for the same guards, and each of them is true.</summary>
    private static Handover KeepLaterPosition(Handover offer, GuardList known) =>
        offer.Own.History == known.History
        && offer.Own.AsOf.CompareTo(known.AsOf) < 0
        && offer.Own.Tables.SequenceEqual(known.Tables)
        && offer.Guards.SequenceEqual(known.Guards)
            ? offer with
            {
                Own = known,
            }
            : offer;

    private static string? HistoryOf(OwnSite? site) => site?.Id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>The state machine parses an offer, and uses its locks' names as keys.</summary>
    private static bool IsValid(byte[] offer)
    {
        try
        {
            var read = Handover.Read(offer);
            var lists = read.Relayed.Add(read.Own);
            return read.MinFence >= 0
                && lists.All(static list => list is { Guards.Length: <= Handover.MaxListed, Hops: >= 0 })
                && lists
                    .SelectMany(static list => list.Guards)
                    .All(static one =>
                        Encoding.UTF8.GetByteCount(one.Lock) is > 0 and <= FieldLimits.MaximumKeyLength
                        && one.Guard.Table != TableNames.KeyValue
                        && TableNames.IsValid(one.Guard.Table)
                        && Encoding.UTF8.GetByteCount(one.Guard.Prefix) <= FieldLimits.MaximumKeyLength
                    );
        }
        catch (Exception malformed)
            when (malformed is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            return false;
        }
    }

    private string? Build(IRowReader rows, string site, (long Time, long Revision) asOf)
    {
        var revision = rows.Position.Revision;
        var state = Handover.Of(rows.Get(SystemTables.Sites, Handover.StateKey(site), revision));
        var tables = SitePageBuilder
            .SharedTables(rows, local.Definitions)
            .Where(table => table.Definition.Sites.Contains(site))
            .ToDictionary(static table => table.Name, static table => table.Definition.Sites, StringComparer.Ordinal);
        var guards = OwnGuards(rows)
            .Where(one => tables.ContainsKey(one.Guard.Table))
            .Take(Handover.MaxListed + 1)
            .ToList();
        var listed = Handover.Fit(guards);

        var isPartial = guards.Count > listed.Length;
        var offer = state with
        {
            Own = new GuardList
            {
                History = HistoryOf(OwnSite.Read(rows)),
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
    /// This site may be unreachable by the time of a failover, so it always relays. In case not all lists fit, those of
    /// a site that the receiver has taken over go first.
    /// </summary>
    /// <param name="tables">The tables that are shared with the receiver, and their sites.</param>
    private static IEnumerable<GuardList> FindRelayed(
        IRowReader rows,
        string receiver,
        Dictionary<string, ImmutableArray<string>> tables
    )
    {
        var (self, failovers) = (OwnSite.Read(rows)?.Name, KnownFailovers.Read(rows));
        var thirds = tables
            .Values.SelectMany(static sites => sites)
            .Where(site => site != receiver && site != self)
            .Distinct()
            .ToList();

        // The limit on hops ends a list that only circulates, such as that of a site which was replaced.
        return ListsFrom(rows, thirds)
            .Where(list => list.Hops < thirds.Count && thirds.Contains(list.Site!))
            .Select(list => list.Only(tables.ContainsKey) with { Hops = list.Hops + 1 })
            .GroupBy(static list => list.Site!)
            .OrderByDescending(lists => failovers.HasTakenOver(receiver, lists.Key))
            .ThenBy(static lists => lists.Key, StringComparer.Ordinal)
            .SelectMany(static lists => GuardList.Newest(lists));
    }
}
