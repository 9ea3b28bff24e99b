using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Rejects the changes of a shared table that would give it two owners, or lose a guard.</summary>
internal sealed class TakeoverChecks(IRowReader rows, Table table, TableDefinition after)
{
    private readonly TableDefinition _before = table.Definition;
    private readonly string? _self = OwnSite.Read(rows)?.Name;
    private readonly Dictionary<string, HashSet<NamedGuard>> _guards = new(StringComparer.Ordinal);

    public ValidationError? FindError() => _self is null ? null : FindSecondOwner(_self) ?? FindLostGuard();

    /// <summary>
    /// The definitions of two owners can't be ordered, so a difference suspends replication. Once it is suspended, a
    /// forced change is how an operator makes them equal.
    /// </summary>
    private ValidationError? FindSecondOwner(string self)
    {
        var owner = KnownFailovers.Read(rows).OwnerOf(_before, self);
        return
            after.Sites.Contains(owner)
            && SiteRow.Read(rows, owner)?.HasCopyOf(table) == true
            && after.Sharing.Edition != _before.Sharing.Edition
            && !SitesDefinition.IsSameShape(_before, after)
            ? new ValidationError(
                "sites",
                $"includes the table's owner {owner}, which may stop replicating after this change. Change the table "
                    + $"there, or run 'raftctl site failover {owner} --force' first"
            )
            : null;
    }

    /// <summary>Only a row's home enforces guards, and only a failover moves them.</summary>
    private ValidationError? FindLostGuard()
    {
        if (_before.Homes.SequenceEqual(after.Homes))
        {
            return null;
        }

        var prefixes = _before.Homes.Concat(after.Homes).Select(static home => home.Prefix).Distinct().ToList();

        // The home of the guarded rows can differ only where a longer prefix begins.
        return (
            from site in _before.Homes.Select(static home => home.Site).Distinct()
            from one in GuardsAt(site)
            from prefix in prefixes.Prepend(one.Guard.Prefix)
            where prefix.StartsWith(one.Guard.Prefix, StringComparison.Ordinal)
            let key = Encoding.UTF8.GetBytes(prefix)
            where HomeDefinition.SiteOf(_before.Homes, key) == site
            let next = NextWriter(key, site)
            where !GuardsAt(next).Contains(one)
            select new ValidationError(
                "home",
                $"can't move from {site} to {next}, where the lock {one.Lock} does not guard the prefix "
                    + $"'{one.Guard.Prefix}' of the table {table.Name}. Acquire the lock with that guard at {next}, or "
                    + $"drop the guard at {site}, and try again in a few seconds"
            )
        ).FirstOrDefault();
    }

    /// <summary>If this site leaves a table that stays shared, the first remaining site gets its homes.</summary>
    private string NextWriter(byte[] key, string former) =>
        HomeDefinition.SiteOf(after.Homes, key)
        ?? (
            !after.Sites.IsEmpty || _before.Sites.Length <= 2 ? _self!
            : former == _self ? _before.Sites.First(site => site != _self)
            : former
        );

    private HashSet<NamedGuard> GuardsAt(string site)
    {
        if (!_guards.TryGetValue(site, out var guards))
        {
            var all = site == _self ? HandoverOffers.OwnGuards(rows) : OfferedBy(site);
            _guards[site] = guards = [.. all.Where(one => one.Guard.Table == table.Name)];
        }

        return guards;
    }

    private IEnumerable<NamedGuard> OfferedBy(string site) =>
        GuardList
            .Newest(HandoverOffers.ListsFrom(rows, _before.Sites).Where(list => list.Site == site))
            .SelectMany(static list => list.Guards);
}
