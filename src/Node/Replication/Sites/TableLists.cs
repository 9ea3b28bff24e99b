using System.Collections.Concurrent;
using System.Collections.Immutable;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Delta-encodes the list of tables in page heads, so that idle tables cost no bytes. Both the sender and the receiver
/// cache the last list for each site, and a head then carries only what has changed. If they have cached different
/// lists, it carries all tables. In a delta, <c>List</c> is the id of the new list, <c>Tables</c> has the new and
/// changed tables, <c>Gone</c> the names of the removed ones, and <c>Without</c> is null if it is unchanged.
/// </summary>
internal sealed class TableLists
{
    private readonly ConcurrentDictionary<string, TableList> _last = new(StringComparer.Ordinal);

    /// <summary>The last list of a site; null for none.</summary>
    public TableList? LastListOf(string site) => _last.GetValueOrDefault(site);

    /// <summary>On the sender: removes from a head what the requesting site already has.</summary>
    /// <param name="site">The requesting site.</param>
    /// <param name="cachedByReceiver">The id of the list that it has.</param>
    /// <param name="head">The complete head.</param>
    public PageHead ToDelta(string site, ulong cachedByReceiver, PageHead head)
    {
        var last = LastListOf(site);
        // Without is the list of the tables that are shared only with other sites. It is cached along with Tables.
        var without = head.Without ?? [];
        var hasSameWithout = last is not null && last.Without.SequenceEqual(without);
        var list = last;
        if (list is null || !hasSameWithout || !list.Tables.SequenceEqual(head.Tables))
        {
            // The list has changed, so it gets a new random id.
            list = new TableList(SiteIds.New(site), head.Tables, without);
            _last[site] = list;
        }

        // The receiver does not have the list that was last sent from this node, so it gets the complete head.
        if (last is null || last.Id != cachedByReceiver)
        {
            return head with { List = list.Id };
        }

        var isUnchanged = list.Id == cachedByReceiver;
        if (isUnchanged)
        {
            return head with { List = list.Id, Tables = [], Gone = [], Without = null };
        }

        var removed = last
            .Tables.Select(static table => table.Name)
            .Except(head.Tables.Select(static table => table.Name));
        return head with
        {
            List = list.Id,
            Tables = [.. head.Tables.Except(last.Tables)],
            Gone = [.. removed],
            Without = hasSameWithout ? null : without,
        };
    }

    /// <summary>On the receiver: restores what a head leaves out.</summary>
    /// <param name="site">The responding site.</param>
    /// <param name="cachedByReceiver">The list whose id was sent in the request; null for none.</param>
    /// <param name="head">The head as it was received.</param>
    /// <exception cref="LinkException">The head is a delta, but no list is cached.</exception>
    public PageHead FromDelta(string site, TableList? cachedByReceiver, PageHead head)
    {
        // A head with a list of removed tables, even an empty one, is a delta.
        if (head.Gone is { } gone)
        {
            var before =
                cachedByReceiver
                ?? throw new LinkException(
                    LinkReason.Malformed,
                    "it sends changes of a list of tables that it never sent"
                );
            var replaced = gone.Concat(head.Tables.Select(static table => table.Name))
                .ToHashSet(StringComparer.Ordinal);
            var tables = before.Tables.Where(table => !replaced.Contains(table.Name)).Concat(head.Tables);
            head = head with
            {
                Tables =
                    replaced.Count == 0
                        ? before.Tables
                        : [.. tables.OrderBy(static table => table.Name, StringComparer.Ordinal)],
                Without = head.Without ?? before.Without,
                Gone = null,
            };
        }

        if (head.List is { } id)
        {
            _last[site] = new TableList(id, head.Tables, head.Without ?? []);
        }

        return head;
    }
}

/// <summary>The part of a head that describes tables.</summary>
/// <param name="Id">Distinguishes it from the other lists of its site.</param>
/// <param name="Tables">The head's <see cref="PageHead.Tables"/>.</param>
/// <param name="Without">Its <see cref="PageHead.Without"/>.</param>
internal sealed record TableList(
    ulong Id,
    ImmutableArray<AdvertisedTable> Tables,
    ImmutableArray<OtherSharing> Without
);
