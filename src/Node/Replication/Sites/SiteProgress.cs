using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Tells whether this node has all that a client's session has seen at other sites, as of one revision. It goes by the
/// links' stored positions, which are in the same entries as the rows, so any node can tell.
/// </summary>
/// <remarks>
/// Example: a client writes at site B, and gets a session token with revision 120 of B. Its read at A waits until the
/// link to B has stored the position 120, or the link to C has relayed it: C had revision 120 of B when it sent a page
/// that A has applied. A token names a site by its lineage (its first id), whose upper half is a hash of its name.
/// </remarks>
internal sealed class SiteProgress
{
    private readonly Link[] _links;
    private readonly Dictionary<string, Table> _shared;

    /// <summary>The names of the sites that are linked with this one, or with one of those.</summary>
    private readonly Dictionary<ulong, string> _namesByLineage = [];

    public SiteProgress(IRowReader rows, Definitions definitions)
    {
        Revision = rows.Position.Revision;
        _links = [.. SiteRow.ReadAll(rows).Others.Select(static site => new Link(site))];
        _shared = SitePageBuilder
            .SharedTables(rows, definitions)
            .ToDictionary(static table => table.Name, StringComparer.Ordinal);
        var names = _shared
            .Values.SelectMany(static table => table.Definition.Sites)
            .Concat(_links.Select(static link => link.Site.Name))
            .ToHashSet(StringComparer.Ordinal);
        foreach (var position in _links.SelectMany(static link => link.Positions))
        {
            if (names.FirstOrDefault(name => IsNamed(position.Lineage, name)) is { } name)
            {
                _namesByLineage[position.Lineage] = name;
            }
        }
    }

    public long Revision { get; }

    public IEnumerable<string> SharedTables => _shared.Keys;

    /// <summary>
    /// On the responding site: its positions in the logs of third sites, for <see cref="PageHead.Relayed"/>; null if
    /// the tables have no third site.
    /// </summary>
    /// <param name="requester">The site that reads the pages.</param>
    /// <param name="rows">The responding site's rows.</param>
    /// <param name="tables">The tables that it shares with the requester.</param>
    public static ImmutableArray<SitePosition>? RelayedTo(string requester, IRowReader rows, ICollection<Table> tables)
    {
        if (tables.All(static table => table.Definition.Sites.Length <= 2))
        {
            return null;
        }

        var relayed = ImmutableArray.CreateBuilder<SitePosition>();
        foreach (var site in SiteRow.ReadAll(rows).Others.Where(site => site.Name != requester && site.Id != 0))
        {
            var common = tables.Where(table => table.Definition.Sites.Contains(site.Name)).ToList();
            if (common.Count > 0)
            {
                // A link's position says nothing of a table that it does not follow, so 0 is reported then. IdleSince
                // is the mark from before a link fell idle. A rising mark would keep idle sites storing positions.
                var mark = common.TrueForAll(new Link(site).Follows) ? site.IdleSince ?? site.Mark : null;
                relayed.Add(new SitePosition(site.Lineage, site.Id, mark?.Revision ?? 0, mark?.Time ?? 0));
            }
        }

        return relayed.ToImmutable();
    }

    public bool IsShared(string table) => _shared.ContainsKey(table);

    /// <summary>A site's name; null if no link brings its changes, as after it was removed.</summary>
    public string? NameOf(ulong lineage) => _namesByLineage.GetValueOrDefault(lineage) ?? NameOfNewLink(lineage);

    /// <summary>Finds a site of which a session has seen more than is here; null for none.</summary>
    /// <param name="seen">The session's positions.</param>
    /// <param name="table">
    /// The table of the request. If it is shared, only its own sites count, and only the links that follow it. For any
    /// other name all sites count, because one of them may have just shared such a table.
    /// </param>
    public string? FindMissing(ImmutableArray<SitePosition> seen, string table)
    {
        var shared = _shared.GetValueOrDefault(table);
        foreach (var position in seen)
        {
            if (NameOf(position.Lineage) is { } name && Counts(name) && !HasArrived(position, shared))
            {
                return name;
            }
        }

        return null;

        bool Counts(string site) => shared is null || shared.Definition.Sites.Contains(site);
    }

    private static bool IsNamed(ulong lineage, string name) => lineage >> 32 == SiteNames.HashOf(name);

    /// <summary>A site that has never responded is known by its name alone.</summary>
    private string? NameOfNewLink(ulong lineage) =>
        Array.Find(_links, link => link.Site.Id == 0 && IsNamed(lineage, link.Site.Name))?.Site.Name;

    /// <summary><c>Covers</c> compares revisions under one id. A later time counts too, as after a restore.</summary>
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
    private sealed class Link(SiteRow site)
    {
        private readonly HashSet<ulong> _copiedBases = [.. site.Copied.Select(static copy => copy.LocalBase)];

        public SiteRow Site { get; } = site;

        /// <summary>Its own position, and those of the third sites whose changes it has passed on.</summary>
        public SitePosition[] Positions { get; } =
        [new(site.Lineage, site.Id, site.Position, site.Mark?.Time ?? 0), .. site.Relayed ?? []];

        public bool Follows(Table table) => _copiedBases.Contains(table.Definition.Sharing.Base);
    }
}
