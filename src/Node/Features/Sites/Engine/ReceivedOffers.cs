using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Stores the offer that another site sends in the head of each page: its lock guards, and what else this site needs to
/// take over from it (<see cref="Handover"/>). <see cref="HandoverOffers"/> builds the offers that this site sends.
/// </summary>
/// <remarks>
/// Sites relay each other's guards, so storing an offer changes this site's own offers. That exchange must settle,
/// whichever node of a site responds. So a stored offer is never replaced by one from an earlier page, or by an earlier
/// position of the same guards.
/// </remarks>
internal static class ReceivedOffers
{
    private const int MaxReplaced = 8;

    /// <summary>Stores the offer in a head, if it is newer than the stored one.</summary>
    public static async Task StoreAsync(LocalSite local, SiteRow site, PageHead head, CancellationToken stop)
    {
        var isFromLaggingNode = head.Site.Id == site.Id && head.Revision < site.Position;
        if (!isFromLaggingNode && WriteFor(local, site, head) is { } write)
        {
            await local.StoreOfferAsync(write, stop);
        }
    }

    /// <summary>The put or delete of the offer's row; null if the stored offer stays.</summary>
    private static Operation? WriteFor(LocalSite local, SiteRow site, PageHead head)
    {
        using var rows = local.Store.Read();
        var (key, received) = (Handover.OfferKey(site.Name), Encoding.UTF8.GetBytes(head.Offer ?? ""));
        var stored = (rows.Get(SystemTables.Sites, key, rows.Position.Revision)?.Value ?? default).Span;
        if (Handover.IsCopy(stored, received))
        {
            return null;
        }

        if (received.Length > HandoverOffers.MaxBytes || !IsValid(received))
        {
            throw new LinkException(LinkReason.Malformed, "the remote site reports invalid lock guards");
        }

        // Ignore an earlier page. A lower revision at a later time is not one, but comes from a rollback.
        var known = Handover.Read(stored);
        var hasSameId = known.Own.History == SiteIds.Text(head.Site.Id);
        if (hasSameId && head.Revision < known.Seen.Revision && head.Time <= known.Seen.Time)
        {
            return null;
        }

        if (received.Length == 0)
        {
            // During a failover the old offer stays, so that the standby's first one shows which guards it has dropped.
            var state = Handover.Of(rows.Get(SystemTables.Sites, Handover.StateKey(site.Name), rows.Position.Revision));
            return state.Since > 0 ? null : new Operation.Delete(SystemTables.Sites, key);
        }

        var next = KeepLaterPosition(Handover.Read(received), known.Own) with
        {
            Seen = known.Seen,
            Replaces = hasSameId ? known.Replaces : PreviousIdsOf(site, head, known),
        };
        var value = (next with { Seen = (head.Time, head.Revision) }).ToJson();
        return IsWorthStoring(rows, next, stored)
            ? new Operation.Put(SystemTables.Sites, key, value, SystemTables.ContentType)
            : null;
    }

    /// <summary>The ids that a site had before the one in its head. The stored offer outlasts its removal.</summary>
    private static ImmutableArray<string> PreviousIdsOf(SiteRow site, PageHead head, Handover known)
    {
        var earlier = known
            .Replaces.Append(known.Own.History)
            .Append(site.Id == 0 ? null : SiteIds.Text(site.Id))
            .Except([SiteIds.Text(head.Site.Id)])
            .OfType<string>();
        return site.HasRetired(head.Site.Id) ? [] : [.. earlier.TakeLast(MaxReplaced)];
    }

    private static bool IsWorthStoring(IRowReader rows, Handover offer, ReadOnlySpan<byte> stored)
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
}
