using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Compares a table's local definition with another site's, and chooses the one to store here. Only the table's
/// owner (the first of its sites) makes the changes that <see cref="UnitedDefinitions"/> does not cover. Each raises
/// the edition, and the other sites adopt the higher one. <see cref="DefinitionSync"/> calls this once it knows that
/// the two are the same table.
/// </summary>
/// <remarks>
/// Example: <c>orders</c> has the sites A and B, so A is its owner, and also lists a site that has never
/// responded. When A adds a column, its edition rises from 1 to 2, and B adopts that definition from the next page
/// (replication response). If B has meanwhile forced a different change, both have edition 2, and the link skips the
/// table until an operator makes the definitions equal.
/// </remarks>
internal sealed class DefinitionChooser(LocalSite local)
{
    /// <summary>A stored definition states the members that a request to ensure a table may omit.</summary>
    private static readonly JsonElement _allStated = JsonElement.Parse("""{"key":true,"conflicts":true}""");

    /// <summary>
    /// For each table, the two definitions that were last found to need no change. Every page lists all tables, and
    /// this saves comparing the unchanged ones again.
    /// </summary>
    private readonly Dictionary<string, (long LocalRevision, TableDefinition Remote)> _settled = new(
        StringComparer.Ordinal
    );

    public void ClearCache() => _settled.Clear();

    /// <summary>Returns the definition to store here; null if the current one stays.</summary>
    /// <param name="localTable">The table here; null for none.</param>
    /// <param name="isJoining">
    /// Whether the local table is newly shared, and the other site's table is already shared with further sites.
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

        if (AreUnchangedSinceLastCheck(localTable, remote))
        {
            return null;
        }

        var pair = new DefinitionPair(localTable.Definition, remote, self.Name, head.Site.Name);
        ThrowIfNotSharedHere(name, pair);
        if (!AreCompatible(pair, localTable, isJoining) || WouldLoseEnsuredColumns(name, pair, head))
        {
            var advice = ShareAdvice.OfDifferent(name, pair.Local, remote, pair.RemoteSite);
            return UniteEnsured(name, pair, isJoining) ?? throw new LinkException(LinkReason.Definition, advice);
        }

        // A site that joins a table which others already share accepts their owner, whatever the editions are.
        var acceptsRemoteOwner = isJoining && !pair.HaveSameOwner;
        if (pair.IsRemoteNewer || acceptsRemoteOwner)
        {
            return pair.AdoptRemote(remote.Sites, remote.Sharing.Edition);
        }

        if (RemoteOwnerWinsTie(pair))
        {
            return AdoptRemoteWithSitesOfBoth(pair);
        }

        _settled[name] = (localTable.Revision, remote);
        return null;
    }

    /// <summary>Whether the other site would adopt the local definition, if that had the higher edition.</summary>
    public bool CanReplaceRemote(Table table, TableDefinition remote, string self, string site) =>
        !IsFirstMeetingOfEnsured(table.Name, new DefinitionPair(table.Definition, remote, self, site))
        && IsValidSuccessor(older: remote, newer: table.Definition, olderIsInSync: IsFollowed(table, site));

    /// <summary>
    /// Joins two tables that were ensured before either site heard of the other's. The owner stores their union as a
    /// later edition, and the other site adopts that. Of two owners, the lower name wins.
    /// </summary>
    /// <returns>Null if this site must wait, for the owner or for an operator.</returns>
    private TableDefinition? UniteEnsured(string name, DefinitionPair pair, bool isJoining)
    {
        var (here, there) = (pair.Local, pair.Remote);
        if (!IsFirstMeetingOfEnsured(name, pair))
        {
            return null;
        }

        var losesOwner =
            !pair.HaveSameOwner && (isJoining || string.CompareOrdinal(pair.RemoteOwner, pair.LocalOwner) < 0);
        if (losesOwner || pair.LocalOwner != pair.LocalSite)
        {
            return
                pair.IsRemoteNewer && Unite(name, there, here) is { } both && SitesDefinition.IsSameShape(both, there)
                ? pair.AdoptRemote(there.Sites, there.Sharing.Edition)
                : null;
        }

        var edition = Math.Max(here.Sharing.Edition, there.Sharing.Edition) + 1;
        var isLocalNewer = here.Sharing.Edition > there.Sharing.Edition;
        return Unite(name, here, there) is { } union && !(isLocalNewer && SitesDefinition.IsSameShape(union, here))
            ? union with
            {
                Sharing = here.Sharing with { Edition = edition },
            }
            : null;
    }

    private bool IsFirstMeetingOfEnsured(string name, DefinitionPair pair)
    {
        using var rows = local.Store.Read();
        return pair.Local.IsEnsured
            && pair.Local.Sites.ToHashSet().SetEquals(pair.Remote.Sites)
            && SiteRow.Read(rows, pair.RemoteSite)?.Copied.Any(copy => copy.Table == name) == false;
    }

    /// <summary>Whether the later edition lacks a column only because the owner has never heard of it.</summary>
    private bool WouldLoseEnsuredColumns(string name, DefinitionPair pair, PageHead head)
    {
        var (here, there) = (pair.Local, pair.Remote);
        if (here.IsFree || there.IsFree || !IsFirstMeetingOfEnsured(name, pair))
        {
            return false;
        }

        // Only the owner knows what it has dropped. It copies the other table once it has added all other columns.
        return pair.IsRemoteNewer
            ? here.Columns.Any(column => there.Find(column.Name) is null)
                && head.Tables.Any(table => table.Name == name && table.CopiedRequesterBase == 0)
            : pair.LocalOwner == pair.LocalSite
                && there.Columns.Any(column => here.Find(column.Name) is null && here.FindFormer(column.Name) is null);
    }

    /// <summary>The owner's definition, widened so that the rows of both sites fit; null if they contradict.</summary>
    private static TableDefinition? Unite(string name, TableDefinition ofOwner, TableDefinition other) =>
        new DefinitionUnion(name, ofOwner, other, _allStated, mayChange: true) is { Conflict: null } union
        && DefinitionChange.Decide(ofOwner, union.Definition, out var united) is null
        && IsValidSuccessor(other, united, olderIsInSync: false)
            ? united
            : null;

    /// <summary>Another site must not gain access to an unshared local table just by naming it.</summary>
    private static void ThrowIfNotSharedHere(string name, DefinitionPair pair)
    {
        if (pair.Local.Sites.IsEmpty)
        {
            throw new LinkException(LinkReason.Definition, ShareAdvice.OfUnshared(name, pair.Remote, pair.RemoteSite));
        }
    }

    /// <summary>
    /// Whether neither definition has changed since the two were last compared. <see cref="RemoteDefinitions"/> returns
    /// the same instance while a remote one is unchanged.
    /// </summary>
    private bool AreUnchangedSinceLastCheck(Table localTable, TableDefinition remote) =>
        _settled.TryGetValue(localTable.Name, out var settled)
        && settled.LocalRevision == localTable.Revision
        && ReferenceEquals(settled.Remote, remote);

    /// <summary>The other site's definition with a new sharing, for a table that does not exist here.</summary>
    private TableDefinition DefineMissingTable(TableDefinition remote, OwnSite self)
    {
        // If the definition names this site as a home, this cluster may replace a lost one, whose last writes only the
        // other sites have. So writes to those rows are blocked (IsHeld) until it has caught up with them.
        var blocksWrites = remote.HasHomeAt(self.Name);
        return remote with
        {
            // A home that is being handed to this site stays with its previous site, until that one's writes are here.
            Homes = HomeDefinition.InitialHomes(remote.Homes, self.Name),
            Sharing = new TableSharing(
                remote.Sharing.Edition,
                Since: local.Store.Applied.Revision,
                Base: SiteIds.New(self.Name),
                IsHeld: blocksWrites
            ),
        };
    }

    /// <summary>
    /// Whether one site can adopt the other's definition without an operator. If they differ in more than sites and
    /// homes, one must certainly be the later one, and the rows of the earlier must be readable under it.
    /// </summary>
    private bool AreCompatible(DefinitionPair pair, Table localTable, bool isJoining)
    {
        // The shape is everything but the sites and the homes. Those don't affect how rows are read.
        if (SitesDefinition.IsSameShape(pair.Local, pair.Remote))
        {
            return true;
        }

        // The shapes differ, and the editions can't tell which is the later one.
        if (pair.HaveSameEdition || MayEditionsBeUnrelated(pair, isJoining))
        {
            return false;
        }

        // The site with the older edition will adopt the newer one, so its rows must be readable under that.
        if (pair.IsRemoteNewer)
        {
            return IsValidSuccessor(older: pair.Local, newer: pair.Remote, olderIsInSync: IsEmptyOrCopied(localTable));
        }

        // The local edition is the newer. The other site counts as in sync if this one has copied its table.
        var isRemoteInSync = IsFollowed(localTable, pair.RemoteSite);
        return IsValidSuccessor(older: pair.Remote, newer: pair.Local, olderIsInSync: isRemoteInSync);
    }

    /// <summary>
    /// Whether two owners may each have counted the editions on their own, so that the higher need not be the later.
    /// </summary>
    /// <remarks>
    /// Example: A has the sites [A, B] in edition 2, and B has [B, A] in edition 3. The older side, A, takes itself for
    /// the owner, so its edition 2 may be a change that B has never seen. A local table that is only now joining has
    /// also counted on its own. With one owner, there is only one count.
    /// </remarks>
    private static bool MayEditionsBeUnrelated(DefinitionPair pair, bool isJoining)
    {
        var olderClaimsOwnership = pair.IsRemoteNewer
            ? pair.LocalOwner == pair.LocalSite
            : pair.RemoteOwner == pair.RemoteSite;
        return !pair.HaveSameOwner && (isJoining || olderClaimsOwnership);
    }

    /// <summary>Whether rows that were written under one definition can be read under a later one.</summary>
    private static bool IsValidSuccessor(TableDefinition older, TableDefinition newer, bool olderIsInSync)
    {
        // A site that is in sync has no rows of an unrelated definition, but it may have missed several editions. Say
        // edition 2 drops a column, and edition 3 adds it again with another type. The owner has validated each step,
        // but going from 1 to 3 would look like an invalid change of type. So the columns are left out of the check, by
        // giving both sides the same ones. They are still checked if only one of the definitions is free (declares no
        // columns).
        var skipsColumns = olderIsInSync && older.IsFree == newer.IsFree;
        var before = skipsColumns ? older with { Columns = newer.Columns } : older;

        // This is the validation that a client's change of a table gets.
        var error = DefinitionChange.Decide(before, newer, out _);
        return error is null;
    }

    /// <summary>
    /// Two sites that started sharing at the same time have each named itself as the owner, and must agree on one. The
    /// lower name wins, provided that the local definition lists that site at all.
    /// </summary>
    private static bool RemoteOwnerWinsTie(DefinitionPair pair) =>
        pair.HaveSameEdition
        && string.CompareOrdinal(pair.RemoteOwner, pair.LocalOwner) < 0
        && pair.Local.Sites.Contains(pair.RemoteOwner);

    /// <summary>
    /// Adopts the remote definition, but loses no site: the remote [A, B] and the local [B, A, C] give [A, B, C]. If
    /// that adds any to the remote list, the edition rises, so that the other site adopts the longer one.
    /// </summary>
    private static TableDefinition AdoptRemoteWithSitesOfBoth(DefinitionPair pair)
    {
        var remote = pair.Remote;
        ImmutableArray<string> allSites = [.. remote.Sites.Union(pair.Local.Sites)];
        var addsSites = allSites.Length > remote.Sites.Length;
        return pair.AdoptRemote(allSites, addsSites ? remote.Sharing.Edition + 1 : remote.Sharing.Edition);
    }

    /// <summary>
    /// Whether this site has no rows that were written under an unrelated definition: the table is empty, or its
    /// initial copy from some site is complete.
    /// </summary>
    private bool IsEmptyOrCopied(Table table)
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
        public string LocalOwner => Local.Sites[0];

        public string RemoteOwner => Remote.Sites[0];

        public bool HaveSameOwner => LocalOwner == RemoteOwner;

        public bool HaveSameEdition => Remote.Sharing.Edition == Local.Sharing.Edition;

        public bool IsRemoteNewer => Remote.Sharing.Edition > Local.Sharing.Edition;

        /// <summary>
        /// The remote definition with the given sites and edition. The rest of <c>Sharing</c> is this site's own state,
        /// and stays. So do the homes: <c>DefinitionSync</c> adopts those once a former home's writes have arrived.
        /// </summary>
        public TableDefinition AdoptRemote(ImmutableArray<string> sites, long edition) =>
            Remote with
            {
                Sites = sites,
                Homes = Local.Homes,
                Sharing = Local.Sharing with { Edition = edition, OwnChange = null },
            };
    }
}
