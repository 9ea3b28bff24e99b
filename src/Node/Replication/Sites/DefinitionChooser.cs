using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Compares a table's local definition with another site's, and chooses the one to store here. Normally only the
/// table's owner changes the definition, and the other sites adopt the higher edition.
/// </summary>
/// <remarks>
/// Example: <c>orders</c> has the sites A and B, so A is its owner. When A adds a column, its edition rises from 1 to
/// 2, and B adopts that definition from the next page. If B has meanwhile forced a different change, both have edition
/// 2, and the link waits until an operator makes the definitions equal.
/// </remarks>
/// <param name="local">This cluster.</param>
internal sealed class DefinitionChooser(LocalSite local)
{
    /// <summary>
    /// The last pair of each table that needed no change. Every page lists all tables, mostly unchanged.
    /// </summary>
    private readonly Dictionary<string, (long LocalRevision, TableDefinition Remote)> _settled = new(
        StringComparer.Ordinal
    );

    /// <summary>Makes the next page compare all definitions again.</summary>
    public void ClearCache() => _settled.Clear();

    /// <summary>Returns the definition to store here; null if the current one stays.</summary>
    /// <param name="name">The table's name.</param>
    /// <param name="localTable">The table here; null for none.</param>
    /// <param name="remote">Its definition at the other site.</param>
    /// <param name="self">This site.</param>
    /// <param name="head">The head of the other site's page.</param>
    /// <param name="isJoining">
    /// Whether the local table is newly shared, and joins one that others already share.
    /// </param>
    /// <exception cref="LinkException">The definitions are incompatible, and an operator must decide.</exception>
    public TableDefinition? Choose(
        string name,
        Table? localTable,
        TableDefinition remote,
        OwnSite self,
        PageHead head,
        bool isJoining
    )
    {
        if (localTable is null)
        {
            return DefineMissingTable(remote, self);
        }

        if (IsSettled(localTable, remote))
        {
            return null;
        }

        var pair = new DefinitionPair(localTable.Definition, remote, self.Name, head.Site.Name);
        // A table without sites is not shared here.
        if (pair.Local.Sites.IsEmpty)
        {
            // Another site must not gain access to a local table just by naming it.
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfUnshared(name, remote, pair.RemoteSite));
        }

        if (!AreCompatible(pair, localTable, isJoining))
        {
            var advice = ShareAdvice.OfDifferent(name, pair.Local, remote, pair.RemoteSite);
            throw new LinkException(LinkReason.Definition, advice);
        }

        if (DropsOwnerByMistake(pair, localTable, head))
        {
            return null;
        }

        // A site that joins a table which others already share accepts their owner, whatever the editions are.
        if (pair.IsRemoteNewer || (isJoining && !pair.HaveSameOwner))
        {
            return pair.AdoptRemote(remote.Sites, remote.Sharing.Edition);
        }

        if (RemoteOwnerWinsTie(pair))
        {
            // Keep the sites of both lists. If that adds any to the other site's list, raise the edition, so that the
            // other site adopts the longer list.
            ImmutableArray<string> allSites = [.. remote.Sites.Union(pair.Local.Sites)];
            return pair.AdoptRemote(allSites, remote.Sharing.Edition + (allSites.Length > remote.Sites.Length ? 1 : 0));
        }

        _settled[name] = (localTable.Revision, remote);
        return null;
    }

    private bool IsSettled(Table localTable, TableDefinition remote) =>
        _settled.TryGetValue(localTable.Name, out var settled)
        && settled.LocalRevision == localTable.Revision
        && ReferenceEquals(settled.Remote, remote);

    /// <summary>The other site's definition with a new sharing, for a table that does not exist here.</summary>
    private TableDefinition DefineMissingTable(TableDefinition remote, OwnSite self)
    {
        // If the definition names this site as a home, this cluster may replace a lost one, whose last writes only the
        // other sites have. So writes to those rows are blocked until it has caught up. All local nodes understand that
        // block once this site accepts the second page format.
        var canBlockWrites = self.Format >= PageFormats.Second;
        var blocksWrites = canBlockWrites && remote.Homes.Any(home => home.Site == self.Name);
        return remote with
        {
            Homes = HomeDefinition.InitialHomes(remote.Homes, self.Name),
            Sharing = new TableSharing(
                remote.Sharing.Edition,
                Since: local.Store.Applied.Revision,
                Base: SiteIds.New(self.Name),
                IsHeld: blocksWrites
            ),
        };
    }

    /// <summary>Two definitions may differ only if one is an undisputed, later edition of the other.</summary>
    private bool AreCompatible(DefinitionPair pair, Table localTable, bool isJoining)
    {
        if (SitesDefinition.IsSameShape(pair.Local, pair.Remote))
        {
            return true;
        }

        if (pair.HaveSameEdition)
        {
            return false;
        }

        // With different owners, editions are not comparable if the local table is only now joining. Nor are they if
        // the site with the older one names itself as the owner, because both may have changed the table independently.
        var olderClaimsOwnership = pair.IsRemoteNewer
            ? pair.LocalOwner == pair.LocalSite
            : pair.RemoteOwner == pair.RemoteSite;
        if (!pair.HaveSameOwner && (isJoining || olderClaimsOwnership))
        {
            return false;
        }

        return pair.IsRemoteNewer
            ? IsValidSuccessor(pair.Local, pair.Remote, olderHasJoined: HasJoined(localTable))
            : IsValidSuccessor(pair.Remote, pair.Local, olderHasJoined: IsFollowed(localTable, pair.RemoteSite));
    }

    /// <summary>Whether rows that were written under one definition can be read under a later one.</summary>
    private static bool IsValidSuccessor(TableDefinition older, TableDefinition newer, bool olderHasJoined)
    {
        // A site that already takes part in the table may have missed several editions. The owner has validated each,
        // but together they can be invalid as one change: dropping a column, and adding it again with another type. So
        // the columns are left out of the check, unless only one of the two is free (declares no columns).
        var skipsColumns = olderHasJoined && older.IsFree == newer.IsFree;
        var before = skipsColumns ? older with { Columns = newer.Columns } : older;
        var error = DefinitionChange.Decide(before, newer, out _);
        return error is null;
    }

    /// <summary>
    /// A site of release 0.2.0 that the owner has removed believes that the owner has left, and advertises a newer
    /// definition without it. That definition is ignored while this site still follows the owner.
    /// </summary>
    private bool DropsOwnerByMistake(DefinitionPair pair, Table localTable, PageHead head)
    {
        // The list head.Without has the tables that the site shares only with other sites. Every later release sends
        // it, even if it is empty.
        var runsOldestRelease = head.Without is null;
        var dropsOwner = pair.IsRemoteNewer && !pair.Remote.Sites.Contains(pair.LocalOwner);
        return runsOldestRelease && dropsOwner && IsFollowed(localTable, pair.LocalOwner);
    }

    /// <summary>
    /// Two sites that started sharing at the same time have each named itself as the owner, and must agree on one. The
    /// lower name wins.
    /// </summary>
    private static bool RemoteOwnerWinsTie(DefinitionPair pair) =>
        pair.HaveSameEdition
        && string.CompareOrdinal(pair.RemoteOwner, pair.LocalOwner) < 0
        && pair.Local.Sites.Contains(pair.RemoteOwner);

    /// <summary>
    /// Whether this site has no rows that were written under an unrelated definition: the table is empty, or its
    /// initial copy from some site is complete.
    /// </summary>
    private bool HasJoined(Table table)
    {
        using var rows = local.Store.Read();
        return rows.SizeOf(table.Name).Rows == 0 || SiteRow.ReadAll(rows).Others.Any(site => site.HasCopyOf(table));
    }

    /// <summary>
    /// Whether this site has its initial copy of a table from another site, and so applies that site's changes.
    /// </summary>
    private bool IsFollowed(Table table, string site)
    {
        using var rows = local.Store.Read();
        return SiteRow.Read(rows, site)?.HasCopyOf(table) == true;
    }

    /// <summary>A table's definitions at the two sites, and the names of those sites.</summary>
    private readonly record struct DefinitionPair(
        TableDefinition Local,
        TableDefinition Remote,
        string LocalSite,
        string RemoteSite
    )
    {
        /// <summary>The owner according to the local definition.</summary>
        public string LocalOwner => Local.Sites[0];

        /// <summary>The owner according to the remote definition.</summary>
        public string RemoteOwner => Remote.Sites[0];

        public bool HaveSameOwner => LocalOwner == RemoteOwner;

        public bool HaveSameEdition => Remote.Sharing.Edition == Local.Sharing.Edition;

        public bool IsRemoteNewer => Remote.Sharing.Edition > Local.Sharing.Edition;

        /// <summary>
        /// The remote definition with the local sharing. The homes stay too: they are adopted only after the writes
        /// that came before their change.
        /// </summary>
        public TableDefinition AdoptRemote(ImmutableArray<string> sites, long edition) =>
            Remote with
            {
                Sites = sites,
                Homes = Local.Homes,
                Sharing = Local.Sharing with { Edition = edition },
            };
    }
}
