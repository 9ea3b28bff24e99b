using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Sites;

// Each site that a client has added to the table, or removed from it, has a setting. These settings don't give the
// whole list, because a site that leaves by itself is not recorded. So they only complete the later edition's list.
internal sealed partial class DefinitionChanges
{
    private const string Site = "site:";

    // The values of Site.
    private const string Listed = "listed";
    private const string Removed = "removed";

    /// <summary>Adds the differences between two lists of sites, as changes that a site has made.</summary>
    public DefinitionChanges RecordSites(ImmutableArray<string> before, ImmutableArray<string> after, ulong author) =>
        Set(
            [
                .. after.Except(before).Select(static site => (Site + site, Listed)),
                .. before.Except(after).Select(static site => (Site + site, Removed)),
            ],
            author
        );

    /// <summary>Adds and removes the sites whose changes a list lacks; null if it lacks none.</summary>
    /// <param name="known">The changes that the list has.</param>
    public ImmutableArray<string>? CompleteSites(ImmutableArray<string> sites, DefinitionChanges known)
    {
        List<string> changed =
        [
            .. from rivals in _changes
            where rivals.Key.StartsWith(Site, StringComparison.Ordinal)
            where rivals.Except(known._changes[rivals.Key]).Any()
            select rivals.Key[Site.Length..],
        ];
        return changed.Count == 0
            ? null
            : [.. sites.Union(changed).Where(site => !changed.Contains(site) || IsListed(site) == true)];
    }

    /// <summary>Whether two lists of sites differ only by recorded changes, which the later one has.</summary>
    public bool Explain(ImmutableArray<string> earlier, ImmutableArray<string> later) =>
        earlier[0] == later[0]
        && later.Except(earlier).All(site => IsListed(site) == true)
        && earlier.Except(later).All(site => IsListed(site) == false);

    /// <summary>Null without a change. A removal ends a site's access, so it wins over a concurrent addition.</summary>
    private bool? IsListed(string site) => ValuesOf(Site + site) is [_, ..] values ? !values.Contains(Removed) : null;
}
