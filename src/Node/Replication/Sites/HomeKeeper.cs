using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Decides, on the leader, when this site may write the rows whose home it is, if other sites may have newer versions:
/// after a restore, as a new cluster, or when it takes over from a home that has left. In each case it must first catch
/// up with all other sites of the table.
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="settled">The last head from a site up to which all its changes have arrived; null for none.</param>
internal sealed class HomeKeeper(LocalSite local, Func<string, PageHead?> settled)
{
    /// <summary>Blocks writes to the rows whose home this site is, because it was restored or rolled back.</summary>
    public static async Task HoldAsync(LocalSite local, CancellationToken stop)
    {
        // Below this state version, the cluster can be downgraded to nodes that would ignore the block.
        if (local.Consensus.StateVersion < EntryFormats.OfHeldHomes)
        {
            return;
        }

        foreach (var table in FindTables(local).Where(static table => !table.Definition.Sharing.IsHeld))
        {
            _ = await local.DefineAsync(table.Name, table, Held(table.Definition, isHeld: true), stop);
        }
    }

    /// <summary>
    /// Unblocks writes, and takes over the rows of homes that have left, in the tables for which this site has caught
    /// up with all others.
    /// </summary>
    public async Task KeepAsync(CancellationToken stop)
    {
        foreach (var table in FindTables(local))
        {
            if (Decide(table) is { } after)
            {
                _ = await local.DefineAsync(table.Name, table, after, stop);
            }
        }
    }

    private static TableDefinition Held(TableDefinition definition, bool isHeld) =>
        definition with { Sharing = definition.Sharing with { IsHeld = isHeld } };

    private TableDefinition? Decide(Table table)
    {
        var mine = table.Definition;
        var left = mine.Homes.Where(home => !mine.Sites.Contains(home.Site)).ToList();
        if ((!mine.Sharing.IsHeld && left.Count == 0) || Hear(table) is not var (own, theirs))
        {
            return null;
        }

        if (mine.Sharing.IsHeld)
        {
            return Held(mine, isHeld: false);
        }

        // A home may be taken over only if every site knows that it has left, and none has received its rows from it.
        left.RemoveAll(home => theirs.Exists(other => other.Sites.Contains(home.Site) || !other.Homes.Contains(home)));
        return mine.Sites[0] != own || left.Count == 0 ? null : mine with
        {
            Homes = [.. mine.Homes.Select(
                home => left.Contains(home) ? new TableHome(home.Prefix, own, home.Turn + 1, null) : home)],
        };
    }

    /// <summary>
    /// This site's name, and the table's definition at each other site; null until it has caught up with all of them.
    /// </summary>
    private (string Own, List<TableDefinition> Theirs)? Hear(Table table)
    {
        using var rows = local.Store.Read();
        var own = OwnSite.Read(rows)?.Name;
var theirs = new List<TableDefinition>();
        foreach (var site in table.Definition.Sites.Where(site => site != own))
        {
            if (settled(site)?.Tables.FirstOrDefault(told => told.Name == table.Name) is not { } told
                || SiteRow.Read(rows, site)?.Copied.Any(copy => copy.Here == table.Definition.Sharing.Base) != true)
            {
                return null;
            }

            theirs.Add(StoredDefinition.Read(Encoding.UTF8.GetBytes(told.Definition)));
        }

        return own is null ? null : (own, theirs);
    }

    private static List<Table> FindTables(LocalSite local)
    {
        if (!local.Store.HasHomes)
        {
            return [];
        }

        using var rows = local.Store.Read();
        return [.. SharedChanges.Tables(rows, local.Definitions).Where(
            static table => !table.Definition.Homes.IsEmpty)];
    }
}
