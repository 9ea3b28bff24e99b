using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Chooses the response header <c>Raft-Covers</c>. It warns a client that the response may lack some writes, although
/// the request asked for all of them. Most responses don't have the header.
/// </summary>
/// <remarks>
/// Example: a client asks site A for a linearizable read of a table that A shares with B. The leader of A can confirm
/// only that the writes made at A are included. The read succeeds, and says <c>Raft-Covers: this-site</c>.
/// </remarks>
internal static class Coverage
{
    /// <summary>The response is as fresh as requested only for the writes of this site.</summary>
    public const string ThisSite = "this-site";

    /// <summary>
    /// For a table without a leader: the replicas that have responded may lack an acknowledged write.
    /// </summary>
    public const string SomeReplicas = "some-replicas";

    /// <summary>
    /// Whether a request explicitly asks for fresh data, by its consistency or by asking for the row's home (the one
    /// site that may write the row). Callers pass only such requests to <see cref="Of"/>.
    /// </summary>
    public static bool AsksForAllWrites(RequestContext request)
    {
        var options = request.Options;
        return options.Site == SiteChoice.Home
            || (
                options.SpecifiesConsistency
                && options.Consistency is ReadConsistency.Linearizable or ReadConsistency.Bounded
            );
    }

    /// <summary>The header's value for a request of a table; null if no warning is needed.</summary>
    /// <param name="mayGoToHome">
    /// Whether this kind of request can be forwarded to a home: a write, or the read of a single row.
    /// </param>
    public static string? Of(RequestContext request, string table, bool mayGoToHome)
    {
        if (!request.Node.Sites.Sessions.IsShared(table))
        {
            return null;
        }

        if (request.Options.Site != SiteChoice.Home)
        {
            // This site serves the request. A read then sees only what has arrived here, and a write needs no warning.
            return request.MayChange ? null : ThisSite;
        }

        // The home has all writes of its rows, but not every shared table has homes.
        var goesToHome = mayGoToHome && RequestRouter.Find(request.Node, table) is { Definition.Homes.IsEmpty: false };
        return goesToHome ? null : ThisSite;
    }
}
