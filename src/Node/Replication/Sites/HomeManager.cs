using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// A row's home is the one site that may write it. This class blocks and unblocks those writes, on the leader, when
/// other sites may have newer versions: after a restore, or in a new cluster. It also lets a table's owner (the first
/// of its sites) take over the rows of a home that has left. In each case this site must first catch up with all other
/// sites of the table.
/// <para>
/// Example: site A is the home of a row, and is restored from a backup. Its last write of the row now exists only at B.
/// So A rejects writes of its rows until that write has come back. The block is <c>IsHeld</c> in the table's sharing
/// state.
/// </para>
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="caughtUpHead">
/// Returns the head of a site's last page, if all its changes up to there have arrived; otherwise null.
/// </param>
internal sealed class HomeManager(LocalSite local, Func<string, PageHead?> caughtUpHead)
{
    /// <summary>Blocks writes to the rows whose home this site is, because it was restored or rolled back.</summary>
    public static async Task BlockWritesAsync(LocalSite local, CancellationToken stop)
    {
        // Below this state version, the cluster can be downgraded to nodes that would ignore the block.
        if (local.Consensus.StateVersion < EntryFormats.OfBlockedHomes)
        {
            return;
        }

        foreach (var table in FindTablesWithHomes(local).Where(static table => !table.Definition.Sharing.IsHeld))
        {
            _ = await local.DefineAsync(table.Name, table, WithWritesBlocked(table.Definition, isBlocked: true), stop);
        }
    }

    /// <summary>
    /// Unblocks writes, and takes over the rows of homes that have left, in the tables for which this site has caught
    /// up with all others.
    /// </summary>
    public async Task UpdateAsync(CancellationToken stop)
    {
        foreach (var table in FindTablesWithHomes(local))
        {
            if (NextDefinition(table) is { } after)
            {
                _ = await local.DefineAsync(table.Name, table, after, stop);
            }
        }
    }

    private static TableDefinition WithWritesBlocked(TableDefinition definition, bool isBlocked) =>
        definition with
        {
            Sharing = definition.Sharing with { IsHeld = isBlocked },
        };

    /// <summary>
    /// The definition that unblocks writes or takes over homes; null if nothing is due, or this site has not caught up.
    /// </summary>
    private TableDefinition? NextDefinition(Table table)
    {
        var current = table.Definition;
        var isBlocked = current.Sharing.IsHeld;
        // The homes whose site is no longer among the sites of the table.
        var abandoned = current.Homes.Where(home => !current.Sites.Contains(home.Site)).ToList();
        if (!isBlocked && abandoned.Count == 0)
        {
            return null;
        }

        if (FindRemoteDefinitions(table) is not var (self, remoteDefinitions))
        {
            return null;
        }

        // This site has caught up with all others, so its lost writes are back.
        if (isBlocked)
        {
            return WithWritesBlocked(current, isBlocked: false);
        }

        // Two sites must never write one row. So leave a home alone while another site still lists its site as a
        // member, or has a different entry for it, for example because the home was handed to that site.
        abandoned.RemoveAll(home =>
            remoteDefinitions.Exists(remote => remote.Sites.Contains(home.Site) || !remote.Homes.Contains(home))
        );
        var isOwner = current.Sites[0] == self;
        return isOwner && abandoned.Count > 0 ? WithHomesMoved(current, abandoned, self) : null;
    }

    /// <summary>
    /// Moves homes to a site. <c>Turn</c> counts a home's moves, and other sites adopt the higher count. <c>From</c> is
    /// null, because no site hands these homes over, so there are no writes of it to wait for.
    /// </summary>
    private static TableDefinition WithHomesMoved(TableDefinition definition, List<TableHome> moved, string site) =>
        definition with
        {
            Homes =
            [
                .. definition.Homes.Select(home =>
                    moved.Contains(home) ? new TableHome(home.Prefix, site, home.Turn + 1, From: null) : home
                ),
            ],
        };

    /// <summary>
    /// This site's name, and the table's definition at each other site; null until it has caught up with all of them.
    /// </summary>
    private (string Self, List<TableDefinition> RemoteDefinitions)? FindRemoteDefinitions(Table table)
    {
        using var rows = local.Store.Read();
        var self = OwnSite.Read(rows)?.Name;
        var definitions = new List<TableDefinition>();
        foreach (var site in table.Definition.Sites.Where(site => site != self))
        {
            // Being caught up with a site says nothing about a table whose initial copy is not complete.
            var advertised = caughtUpHead(site)?.Tables.FirstOrDefault(one => one.Name == table.Name);
            if (advertised is null || SiteRow.Read(rows, site)?.HasCopyOf(table) != true)
            {
                return null;
            }

            definitions.Add(StoredDefinition.Read(Encoding.UTF8.GetBytes(advertised.Definition)));
        }

        return self is null ? null : (self, definitions);
    }

    private static List<Table> FindTablesWithHomes(LocalSite local)
    {
        if (!local.Store.HasHomes)
        {
            return [];
        }

        using var rows = local.Store.Read();
        return
        [
            .. SitePageBuilder
                .SharedTables(rows, local.Definitions)
                .Where(static table => !table.Definition.Homes.IsEmpty),
        ];
    }
}
