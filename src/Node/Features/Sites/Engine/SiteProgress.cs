using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// A snapshot of how far this site has replicated the other sites. <c>SiteWaits</c> asks it whether all changes that a
/// client's session has seen elsewhere have arrived. That is the second step in letting a client read its own writes at
/// another site; in the first, <see cref="SharedRevision"/> has put a revision into its session token. Without the
/// wait, a client that moves here could read older rows than it has already seen. The link that pulls another site's
/// changes stores its position in the same log entry as the rows, so a follower can tell as well as the leader.
/// </summary>
/// <remarks>
/// Example: a client writes at site B, and gets a session token with revision 120 of B. Its read at A may go on in
/// either of two cases:
/// <list type="bullet">
/// <item>A's link to B has stored the position 120 or a later one.</item>
/// <item>A has applied all changes of a third site C, up to a point at which C had revision 120 of B. C passes on the
/// changes of B, and reports how far it has them. That is a relayed position.</item>
/// </list>
/// A <c>SitePosition</c> is a revision of one site, which it names by the site's first id, whose upper 32 bits are a
/// hash of the site's name. A <see cref="SiteRow"/> has the <c>Id</c> 0 and no first id until its site has responded
/// for the first time.
/// </remarks>
internal sealed class SiteProgress
{
    private readonly KnownFailovers _failovers;
    private readonly Link[] _links;
    private readonly List<string> _removed;
    private readonly IReadOnlyDictionary<string, Table> _sharedTables;

    /// <summary>The names of the sites that are linked with this one, or with one of those.</summary>
    private readonly Dictionary<ulong, string> _namesByFirstId = [];

    public SiteProgress(IRowReader rows, Definitions definitions)
    {
        Revision = rows.Position.Revision;
        var others = SiteRow.ReadAll(rows).Others;
        _failovers = KnownFailovers.Read(rows);
        _removed = [.. SiteRow.ReadRemoved(rows)];
        _links = [.. others.Select(site => new Link(site, _failovers))];
        var shared = definitions.SharedCatalogOf(rows);
        _sharedTables = shared.ByName;
        var names = shared.Sites.Concat(_links.Select(static link => link.Site.Name)).ToHashSet(StringComparer.Ordinal);

        // Operators and table definitions know a site by its name, and positions by its first id. The hash in a first
        // id can't be reversed, so try each known name on it.
        foreach (var position in _links.SelectMany(static link => link.Positions))
        {
            if (names.FirstOrDefault(name => IsNamed(position.FirstId, name)) is { } name)
            {
                _namesByFirstId[position.FirstId] = name;
            }
        }
    }

    /// <summary>The local revision of this snapshot.</summary>
    public long Revision { get; }

    public IEnumerable<string> SharedTables => _sharedTables.Keys;

    /// <summary>
    /// The sending side of relayed positions: how far this site has replicated third sites, to report to the site that
    /// pulls its changes (<see cref="PageHead.Relayed"/>).
    /// </summary>
    /// <param name="tables">The tables that this site shares with the requester.</param>
    public static ImmutableArray<SitePosition> RelayedTo(string requester, IRowReader rows, ICollection<Table> tables)
    {
        var relayed = ImmutableArray.CreateBuilder<SitePosition>();
        var failovers = KnownFailovers.Read(rows);
        var thirdSites = SiteRow.ReadAll(rows).Others.Where(site => site.Name != requester && site.Id != 0);
        foreach (var third in thirdSites)
        {
            var tablesOfAllThree = tables
                .Where(table =>
                    table.Definition.Sites.Contains(third.Name) || third.Unlisted?.Names.Contains(table.Name) == true
                )
                .ToList();
            if (tablesOfAllThree.Count > 0)
            {
                relayed.Add(PositionToRelay(new Link(third, failovers), tablesOfAllThree));
            }
        }

        return relayed.ToImmutable();
    }

    public bool IsShared(string table) => _sharedTables.ContainsKey(table);

    /// <inheritdoc cref="KnownFailovers.Counts"/>
    public bool Counts(string site) => _failovers.Counts(site);

    /// <summary>A site's name; null if no link brings its changes, as after it was removed.</summary>
    public string? NameOf(ulong firstId) => _namesByFirstId.GetValueOrDefault(firstId) ?? NameOfNewLink(firstId);

    /// <summary>Whether an operator has ever removed the site with this first id, or another of its name.</summary>
    public bool WasRemoved(ulong firstId) => _removed.Exists(name => IsNamed(firstId, name));

    /// <summary>Finds a site of which a session has seen more than is here; null for none.</summary>
    /// <param name="seen">The session's positions.</param>
    /// <param name="table">
    /// The table of the request. Sites that it does not list are checked too, because one of them may have just been
    /// added to it, or have created a table of that name. Such a site is skipped if it was forced out.
    /// </param>
    public string? FindMissing(ImmutableArray<SitePosition> seen, string table)
    {
        var shared = _sharedTables.GetValueOrDefault(table);
        foreach (var position in seen)
        {
            if (NameOf(position.FirstId) is not { } name)
            {
                continue;
            }

            var isHere =
                shared is null || shared.Definition.Sites.Contains(name)
                    ? HasArrived(position, shared)
                    : !Counts(name) || (HasArrived(position, table: null) && !MayHaveSkipped(name, position, table));
            if (!isHere)
            {
                return name;
            }
        }

        return null;
    }

    /// <summary>How far this site has a third site's changes of the given tables.</summary>
    private static SitePosition PositionToRelay(Link link, List<Table> tables)
    {
        var third = link.Site;
        if (!tables.TrueForAll(link.Follows))
        {
            // The link skips the changes of some table, so its position promises nothing.
            return new SitePosition(third.FirstId, third.Id, Revision: 0, Time: 0);
        }

        // Mark is the link's position. While the third site is idle, the last position before that (IdleSince) is
        // reported. Otherwise each stored position would make the requester store one too, and no site would ever rest.
        var mark = third.IdleSince ?? third.Mark;
        return new SitePosition(third.FirstId, third.Id, mark?.Revision ?? 0, mark?.Time ?? 0);
    }

    /// <summary>Whether a first id belongs to the site with this name.</summary>
    private static bool IsNamed(ulong firstId, string name) => firstId >> 32 == SiteNames.HashOf(name);

    /// <summary>Finds a first id's site among those that have never responded, by the hash of its name.</summary>
    private string? NameOfNewLink(ulong firstId) =>
        Array.Find(_links, link => link.Site.Id == 0 && IsNamed(firstId, link.Site.Name))?.Site.Name;

    /// <summary>Whether the link to a site may have skipped changes of a table that a session has seen there.</summary>
    private bool MayHaveSkipped(string name, SitePosition seen, string table) =>
        Array.Find(_links, link => link.Site.Name == name)?.Site.Unlisted is { } unlisted
        && seen.Revision > unlisted.Since
        && unlisted.Names.Contains(table);

    /// <summary>
    /// Whether some link has reached what a session has seen at one site. If a table is given, that link must also
    /// follow it.
    /// </summary>
    private bool HasArrived(in SitePosition seen, Table? table)
    {
        foreach (var link in _links)
        {
            foreach (var position in link.Positions)
            {
                if (position.Covers(seen) && (table is null || link.Follows(table)))
                {
                    return true;
                }
            }
        }

        return false;
    }

    /// <summary>What the row about another site says of the link to it.</summary>
    private sealed class Link(SiteRow site, KnownFailovers failovers)
    {
        private readonly bool _isLost = !failovers.Counts(site.Name) && !site.Copied.IsEmpty;
        private readonly IReadOnlySet<ulong> _copiedBases = CopiedLists.LocalBasesOf(site);

        public SiteRow Site { get; } = site;

        /// <summary>The position in that site's log, followed by the positions that it has relayed.</summary>
        public SitePosition[] Positions { get; } =
        [new(site.FirstId, site.Id, site.Position, site.Mark?.Time ?? 0), .. site.Relayed ?? []];

        /// <summary>
        /// Whether the link applies a table's changes, which it does once the initial copy is complete. <c>Base</c> and
        /// <c>LocalBase</c> identify the table for as long as it stays shared.
        /// </summary>
        /// <remarks>
        /// A lost site brings no copy of a table that was shared after its position was stored. But up to that position
        /// it had no such table either.
        /// </remarks>
        public bool Follows(Table table) =>
            _copiedBases.Contains(table.Definition.Sharing.Base)
            || (_isLost && table.Definition.Sharing.Since >= Site.Revision);
    }
}
