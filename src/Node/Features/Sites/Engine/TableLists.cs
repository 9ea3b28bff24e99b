using System.Collections.Concurrent;
using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Each response to a site that pulls changes starts with a head, which lists all shared tables. This class
/// delta-encodes that list, so that idle tables cost no bytes. The sender and the receiver each have an instance, which
/// caches the last list for each site. The receiver names its cached list in each request. If the sender has the same
/// one, the head carries only what has changed since; otherwise it carries all tables.
/// </summary>
/// <remarks>
/// A list has two parts: <c>Tables</c> are the tables that are shared with the receiver, and
/// <c>SharedWithOthersOnly</c> those that are shared only with other sites. For example, list 7 has the tables a and b.
/// Then b is dropped and c is added. The delta has <c>List</c> 8 (the new id), <c>Tables</c> [c], <c>Gone</c> [b], and
/// <c>SharedWithOthersOnly</c> null for unchanged.
/// </remarks>
internal sealed class TableLists
{
    private readonly ConcurrentDictionary<string, TableList> _last = new(StringComparer.Ordinal);

    /// <summary>The last list of a site; null for none.</summary>
    public TableList? LastListOf(string site) => _last.GetValueOrDefault(site);

    /// <summary>On the sender: removes from a head what the requesting site already has.</summary>
    /// <param name="cachedByReceiver">The id of the list that it has.</param>
    public PageHead ToDelta(string site, ulong cachedByReceiver, PageHead head)
    {
        var last = LastListOf(site);
        var otherSharings = head.SharedWithOthersOnly ?? [];
        var hasSameOtherSharings = last is not null && last.SharedWithOthersOnly.SequenceEqual(otherSharings);
        var list =
            last is not null
            && hasSameOtherSharings
            && last.Offer == head.Offer
            && last.Tables.SequenceEqual(head.Tables)
                ? last
                : CacheNewList(site, head.Tables, otherSharings, head.Offer);

        // The receiver does not have the list that was last sent from this node, so it gets the complete head.
        if (last is null || last.Id != cachedByReceiver)
        {
            return head with { List = list.Id };
        }

        // The receiver has the last list, so it gets a delta. That is empty if the list is still current.
        var isUnchanged = list.Id == cachedByReceiver;
        if (isUnchanged)
        {
            return head with { List = list.Id, Tables = [], Gone = [], SharedWithOthersOnly = null, Offer = null };
        }

        var removed = last
            .Tables.Select(static table => table.Name)
            .Except(head.Tables.Select(static table => table.Name));
        return head with
        {
            List = list.Id,
            Tables = [.. head.Tables.Except(last.Tables)],
            Gone = [.. removed],
            Offer = last.Offer == head.Offer ? null : head.Offer ?? "",
            SharedWithOthersOnly = hasSameOtherSharings ? null : otherSharings,
        };
    }

    /// <summary>On the receiver: restores what a head leaves out.</summary>
    /// <param name="cachedByReceiver">The list whose id was sent in the request; null for none.</param>
    /// <exception cref="LinkException">The head is a delta, but no list is cached.</exception>
    public PageHead FromDelta(string site, TableList? cachedByReceiver, PageHead head)
    {
        // Only a delta has Gone, even if that is empty.
        if (head.Gone is { } gone)
        {
            var before =
                cachedByReceiver
                ?? throw new LinkException(
                    LinkReason.Malformed,
                    "the remote site sent an update to a table list that it never sent"
                );
            head = head with
            {
                Tables = ApplyDelta(before.Tables, head.Tables, gone),
                SharedWithOthersOnly = head.SharedWithOthersOnly ?? before.SharedWithOthersOnly,
                Offer = head.Offer ?? before.Offer,
                Gone = null,
            };
        }

        // A sender that does not cache lists sends no id.
        if (head.List is { } id)
        {
            _last[site] = new TableList(id, head.Tables, head.SharedWithOthersOnly ?? [], head.Offer);
        }

        return head;
    }

    /// <summary>
    /// On the sender: remembers a changed list under a new id. That is random, because the receiver may ask any node of
    /// this site next, and must not match another node's list by chance.
    /// </summary>
    private TableList CacheNewList(
        string site,
        ImmutableArray<AdvertisedTable> tables,
        ImmutableArray<OtherSharing> otherSharings,
        string? offer
    )
    {
        var list = new TableList(SiteIds.New(site), tables, otherSharings, offer);
        _last[site] = list;
        return list;
    }

    /// <summary>The tables after a delta, ordered by name like those of a complete head.</summary>
    private static ImmutableArray<AdvertisedTable> ApplyDelta(
        ImmutableArray<AdvertisedTable> before,
        ImmutableArray<AdvertisedTable> newOrChanged,
        ImmutableArray<string> gone
    )
    {
        var replaced = gone.Concat(newOrChanged.Select(static table => table.Name)).ToHashSet(StringComparer.Ordinal);
        if (replaced.Count == 0)
        {
            return before;
        }

        var tables = before.Where(table => !replaced.Contains(table.Name)).Concat(newOrChanged);
        return [.. tables.OrderBy(static table => table.Name, StringComparer.Ordinal)];
    }
}

/// <summary>The part of a head that describes tables.</summary>
/// <param name="Id">Distinguishes it from the other lists of its site.</param>
/// <param name="Tables">The tables that are shared with the receiver.</param>
internal sealed record TableList(
    ulong Id,
    ImmutableArray<AdvertisedTable> Tables,
    ImmutableArray<OtherSharing> SharedWithOthersOnly,
    string? Offer
);
