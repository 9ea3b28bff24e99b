using System.Collections.Concurrent;
using System.Collections.Immutable;

namespace RaftCluster.Node.Sites;

/// <summary>
/// The list of tables in the last head between this node and each site, in one direction. With it a head holds only
/// what has changed, so idle tables cost no bytes. When the two ends remember different lists, the head has all.
/// </summary>
internal sealed class TableLists
{
    private readonly ConcurrentDictionary<string, TableList> _last = new(StringComparer.Ordinal);

    /// <summary>The last list of a site; null for none.</summary>
    public TableList? Of(string site) => _last.GetValueOrDefault(site);

    /// <summary>Leaves out of a head what the asking site knows.</summary>
    /// <param name="site">The site that asks.</param>
    /// <param name="known">The id of the list that it has.</param>
    /// <param name="head">The whole head.</param>
    public PageHead Shorten(string site, ulong known, PageHead head)
    {
        var (last, without) = (Of(site), head.Without ?? []);
        var hasSameWithout = last is not null && last.Without.SequenceEqual(without);
        var list = hasSameWithout && last!.Tables.SequenceEqual(head.Tables)
            ? last
            : _last[site] = new TableList(SiteIds.New(site), head.Tables, without);
        if (last?.Id != known)
        {
            return head with { List = list.Id };
        }

        return list.Id == known ? head with { List = list.Id, Tables = [], Gone = [], Without = null } : head with
        {
            List = list.Id,
            Tables = [.. head.Tables.Except(last.Tables)],
            Gone = [.. last.Tables.Select(static table => table.Name).Except(
                head.Tables.Select(static table => table.Name))],
            Without = hasSameWithout ? null : without,
        };
    }

    /// <summary>Puts back what a head leaves out.</summary>
    /// <param name="site">The site that answers.</param>
    /// <param name="known">The list that it was told; null for none.</param>
    /// <param name="head">The head as it came.</param>
    /// <exception cref="LinkFault">The head leaves out what was not known.</exception>
    public PageHead Complete(string site, TableList? known, PageHead head)
    {
        if (head.Gone is { } gone)
        {
            var before = known
                ?? throw new LinkFault(LinkReason.Malformed, "it sends changes of a list of tables that it never sent");
            var replaced = gone.Concat(head.Tables.Select(static table => table.Name)).ToHashSet(
                StringComparer.Ordinal);
            var tables = before.Tables.Where(table => !replaced.Contains(table.Name)).Concat(head.Tables);
            head = head with
            {
                Tables = replaced.Count == 0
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

/// <summary>All that a head says of tables.</summary>
/// <param name="Id">Tells it from the other lists of its site.</param>
/// <param name="Tables">The head's <see cref="PageHead.Tables"/>.</param>
/// <param name="Without">Its <see cref="PageHead.Without"/>.</param>
internal sealed record TableList(ulong Id, ImmutableArray<ToldTable> Tables, ImmutableArray<OtherSharing> Without);
