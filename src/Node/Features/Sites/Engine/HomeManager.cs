using System.Text;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A row's home is the one site that may write it. This class runs on the leader, and has two jobs. It blocks the
/// writes to this site's own rows while other sites may have newer versions, as after a restore. And if a home's site
/// has left the table, it lets the table's owner (the first of its sites) take over that vacant home. Unblocking and
/// taking over both wait until this site has caught up with all other sites of the table, except lost ones.
/// <para>
/// Example: site A is the home of a row, and is restored from a backup. Its last write of the row now exists only at B.
/// So A rejects writes of its rows until that write has come back. The block is <c>IsHeld</c> in the table's sharing
/// state.
/// </para>
/// </summary>
/// <remarks>
/// Each table with homes is in one <see cref="State"/>, which follows from its stored definition:
/// <code>
///           restore or restart    caught up with all other sites
/// Normal    Blocked
/// Blocked                         Normal, or Vacant if a home's site has left
/// Vacant    Blocked               Normal, once the owner has taken over all vacant homes
/// </code>
/// Other classes make a table Vacant when a site leaves, and Blocked when it first arrives here. An operator can lift a
/// block early.
/// </remarks>
/// <param name="linkOf">The state of the link to a site; null for none.</param>
internal sealed class HomeManager(LocalSite local, Func<string, LinkState?> linkOf)
{
    private enum State
    {
        /// <summary>Every row has a home among the table's sites, and this site writes its own rows.</summary>
        Normal,

        /// <summary>This site may have lost writes, so it neither writes its rows nor takes over others.</summary>
        Blocked,

        /// <summary>This site writes its own rows, but nobody writes those whose home has left the table.</summary>
        Vacant,
    }

    /// <summary>
    /// Blocks this site's writes after a restore, a rollback, or a restart of all nodes. Every table with homes gets
    /// the flag, which affects only the rows whose home this site is.
    /// </summary>
    public static Task BlockWritesAsync(LocalSite local, CancellationToken stop) =>
        SetBlockedAsync(local, isBlocked: true, stop);

    /// <summary>Lifts the block of every table, without waiting for the other sites. No home moves.</summary>
    /// <exception cref="LinkException">Some tables may still be blocked.</exception>
    public static Task UnblockAllAsync(LocalSite local, CancellationToken stop) =>
        SetBlockedAsync(local, isBlocked: false, stop);

    /// <summary>Whether a table has rows that only a site may write, and that it does not write now.</summary>
    public static bool BlocksRows(Table table, string self) =>
        table.Definition.Sharing.IsHeld && table.Definition.HasHomeAt(self);

    /// <summary>
    /// Unblocks writes, and takes over the rows of homes that have left, in the tables for which this site has caught
    /// up with all others. <c>SiteLeader</c> calls this at every poll on the leader.
    /// </summary>
    public async Task UnblockAndTakeOverAsync(CancellationToken stop)
    {
        foreach (var table in FindTablesWithHomes(local))
        {
            if (NextDefinition(table) is { } next)
            {
                await TransitionAsync(local, table, next, stop);
            }
        }
    }

    /// <summary>Changes many tables in each entry, because all writes wait for this after a start.</summary>
    private static Task SetBlockedAsync(LocalSite local, bool isBlocked, CancellationToken stop)
    {
        using var rows = local.Store.Read();
        var changes = FindTablesWithHomes(local)
            .Select(table => new HomeMove(table, WithWritesBlocked(table.Definition, isBlocked)));
        return OwnSite.Read(rows) is { } self
            ? local.MoveHomesAsync(self.Name, KnownFailovers.Read(rows), changes, stop)
            : Task.CompletedTask;
    }

    private static State StateOf(TableDefinition table) =>
        table.Sharing.IsHeld ? State.Blocked
        : table.Homes.Any(home => IsVacantIn(table, home)) ? State.Vacant
        : State.Normal;

    /// <summary>Checks a transition, and stores it unless the table has changed since it was read.</summary>
    private static async Task TransitionAsync(
        LocalSite local,
        Table table,
        TableDefinition next,
        CancellationToken stop
    )
    {
        var current = table.Definition;
        var moved = current.Homes.Except(next.Homes).ToList();
        var isAllowed = (StateOf(current), StateOf(next)) switch
        {
            (State.Blocked, State.Normal or State.Vacant) => moved.Count == 0,
            (State.Vacant, State.Normal or State.Vacant) => moved.TrueForAll(home => IsVacantIn(current, home)),
            _ => false,
        };
        Expect.That(isAllowed, "a transition unblocks writes, or takes over vacant homes");
        _ = await local.DefineAsync(table.Name, known: table, next, stop);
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
        var state = StateOf(table.Definition);
        if (state == State.Normal || FindRemoteDefinitionsIfCaughtUp(table) is not var (self, remoteDefinitions))
        {
            return null;
        }

        return state == State.Blocked
            ? WithWritesBlocked(table.Definition, isBlocked: false)
            : TakeOverVacantHomes(table.Definition, self, remoteDefinitions);
    }

    /// <summary>
    /// Two sites must never write one row. So only the table's owner takes over a home, and only if all sites agree
    /// that it is vacant. Returns null if there is no such home.
    /// </summary>
    private static TableDefinition? TakeOverVacantHomes(
        TableDefinition current,
        string self,
        List<TableDefinition> remotes
    )
    {
        var vacant = current.Homes.Where(home => remotes.Append(current).All(one => IsVacantIn(one, home))).ToList();
        var isTableOwner = current.Sites[0] == self;
        return isTableOwner && vacant.Count > 0
            ? HomeDefinition.Move(current, vacant.Contains, self, from: null)
            : null;
    }

    /// <summary>
    /// Whether a definition shows a home as vacant: its site has left, and its entry is the same as here. Another
    /// site's entry differs if the leaving site has handed the home over, and that news has not arrived here yet.
    /// </summary>
    private static bool IsVacantIn(TableDefinition table, TableHome home) =>
        !table.Sites.Contains(home.Site) && table.Homes.Contains(home);

    /// <summary>
    /// This site's name, and the table's definition at each other site; null until it has caught up with all of them.
    /// </summary>
    private (string Self, List<TableDefinition> RemoteDefinitions)? FindRemoteDefinitionsIfCaughtUp(Table table)
    {
        using var rows = local.Store.Read();
        var self = OwnSite.Read(rows)?.Name;
        var failovers = KnownFailovers.Read(rows);
        var definitions = new List<TableDefinition>();
        var others = table.Definition.Sites.Where(site => site != self);
        foreach (var site in others.Where(site => failovers.Counts(site) || MayRespond(rows, site)))
        {
            // A head advertises the definitions of the tables that its site shares with this one. Being caught up with
            // that site covers this table only if the table's initial copy from there is complete (HasCopyOf).
            var advertised = linkOf(site)?.CaughtUpHead?.Tables.FirstOrDefault(remote => remote.Name == table.Name);
            if (advertised is null || SiteRow.Read(rows, site)?.HasCopyOf(table) != true)
            {
                return null;
            }

            definitions.Add(StoredDefinition.Read(Encoding.UTF8.GetBytes(advertised.Definition)));
        }

        return self is null ? null : (self, definitions);
    }

    /// <summary>
    /// A site that was forced out and has returned may have the only copy of this site's lost writes. A link that is
    /// stalled here, as after a restore, does not show that the site is still away.
    /// </summary>
    private bool MayRespond(IRowReader rows, string name) =>
        SiteRow.Read(rows, name) is { } site
        && (linkOf(name) is not { Fault.Reason: not LinkReason.Here } link || !link.IsSilent(site, local.Time));

    private static List<Table> FindTablesWithHomes(LocalSite local)
    {
        // A shortcut: this runs at every poll, and most clusters have no table with homes.
        if (!local.Store.HasHomes)
        {
            return [];
        }

        using var rows = local.Store.Read();
        return [.. local.Definitions.Shared(rows).Where(static table => !table.Definition.Homes.IsEmpty)];
    }
}
