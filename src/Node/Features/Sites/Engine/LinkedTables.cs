using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The tables that a link can replicate, as <see cref="DefinitionSync"/> has found them in the head of a page, in the
/// forms that the link's later steps need. Immutable.
/// </summary>
internal sealed class LinkedTables
{
    /// <param name="site">The local row about the other site.</param>
    public LinkedTables(List<LinkedTable> replicable, LinkException? problem, SiteRow site)
    {
        var completeCopies = site.Copied.ToHashSet();
        var byCopy = replicable.ToLookup(table => completeCopies.Contains(table.CopyRecord));
        (Replicable, Problem) = (replicable, problem);
        Followed = [.. byCopy[true]];
        Uncopied = [.. byCopy[false]];
        FollowedByName = Followed.ToDictionary(
            static table => table.Local.Name,
            static table => table.Local,
            StringComparer.Ordinal
        );
        Advertised = [.. Followed.Select(static table => table.Advertised)];
        WithOtherHomes = Followed.FindAll(static table => table.HasOtherHomes);
        WithOwnChange = Followed.FindAll(static table => table.Local.Definition.Sharing.OwnChange is not null);
        CopiedAfterPage = site.Copied.All(copy => copy.LocalBase == 0 || FollowedByName.ContainsKey(copy.Table))
            ? site.Copied
            : [.. site.Copied.Select(copy => FollowedByName.ContainsKey(copy.Table) ? copy : copy.Unfollowed())];
    }

    public List<LinkedTable> Replicable { get; }

    /// <summary>Why some other table can't be replicated; null for none.</summary>
    public LinkException? Problem { get; }

    /// <summary>The tables whose initial copy is complete, and that neither site has unshared since.</summary>
    public List<LinkedTable> Followed { get; }

    /// <summary>The other replicable tables, which await their initial copy.</summary>
    public List<LinkedTable> Uncopied { get; }

    public Dictionary<string, Table> FollowedByName { get; }

    /// <summary>What the other site advertises about the followed tables.</summary>
    public ImmutableArray<AdvertisedTable> Advertised { get; }

    /// <summary>The followed tables whose homes differ between the two sites.</summary>
    public List<LinkedTable> WithOtherHomes { get; }

    /// <summary>The followed tables whose definition this site has changed during a failover.</summary>
    public List<LinkedTable> WithOwnChange { get; }

    /// <summary>
    /// <see cref="SiteRow.Copied"/> once a page is applied. A table that is not followed has missed that page's
    /// changes, so its initial copy no longer counts.
    /// </summary>
    public ImmutableArray<CopiedTable> CopiedAfterPage { get; }
}
