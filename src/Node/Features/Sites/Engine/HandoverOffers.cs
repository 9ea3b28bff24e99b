using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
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
    /// <summary>Three full lists of guards and one of subscriptions are shorter, however they are escaped.</summary>
    private const int MaxBytes = 2 << 20;

    private readonly ConcurrentDictionary<string, (long Revision, string? Text)> _built = new(StringComparer.Ordinal);

    /// <summary>Stores the offer in a head, if it differs from the stored one.</summary>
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
            if (stored.Span.SequenceEqual(offer))
            {
                return;
            }
        }

        if (offer.Length > MaxBytes || !IsValid(offer))
        {
            throw new LinkException(LinkReason.Malformed, "the remote site reports invalid lock guards");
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
        if (!_built.TryGetValue(site, out var offer) || offer.Revision < local.Store.SiteRevisions.Offers)
        {
            using var rows = local.Store.Read();
            _built[site] = offer = (rows.Position.Revision, Build(rows, site));
        }

        return offer.Text;
    }

    /// <summary>The state machine parses an offer, and uses its locks' names as keys.</summary>
    private static bool IsValid(byte[] offer)
    {
        try
        {
            return Handover.Read(offer)
                    is {
                        Guards.Length: <= Handover.MaxListed,
                        Relayed.Length: <= Handover.MaxListed,
                        MinFence: >= 0
                    } read
                && read.Guards.Concat(read.Relayed)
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

    private string? Build(IRowReader rows, string site)
    {
        var revision = rows.Position.Revision;
        var state = Handover.Of(rows.Get(SystemTables.Sites, Handover.StateKey(site), revision));
        var tables = SitePageBuilder
            .SharedTables(rows, local.Definitions)
            .Where(table => table.Definition.Sites.Contains(site))
            .ToDictionary(static table => table.Name, static table => table.Definition.Sites, StringComparer.Ordinal);
        var guards = rows.Range(SystemTables.Locks, KeyRange.All, revision)
            .SelectMany(static row =>
                LockRow.Read(row.Value.Span).Guards.Select(one => new NamedGuard(NameOf(row), one))
            )
            .Where(one => tables.ContainsKey(one.Guard.Table))
            .Take(Handover.MaxListed + 1)
            .ToList();
        var listed = Handover.Fit(guards);

        // This site may be unreachable by the time of a failover, so it always relays. If not all guards fit, those of
        // a site that the receiver has taken over go first.
        var failovers = KnownFailovers.Read(rows);
        var relayed = tables
            .Values.SelectMany(static sites => sites)
            .Except([site])
            .OrderByDescending(third => failovers.HasTakenOver(site, third))
            .ThenBy(static third => third, StringComparer.Ordinal)
            .SelectMany(third =>
                Handover
                    .Of(rows.Get(SystemTables.Sites, Handover.OfferKey(third), revision))
                    .Guards.Select(one => one with { Site = third })
            )
            .Where(one => tables.ContainsKey(one.Guard.Table));
        var offer = state with
        {
            Guards = listed,
            Relayed = Handover.Fit(relayed),
            IsPartial = guards.Count > listed.Length,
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
        return offer is { MinFence: 0, Guards.IsEmpty: true, Relayed.IsEmpty: true }
            ? null
            : Encoding.UTF8.GetString(offer.ToJson());

        static string NameOf(Row row) => Encoding.UTF8.GetString(row.Key.Span);
    }
}
