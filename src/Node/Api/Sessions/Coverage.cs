using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>The values of <c>Raft-Covers</c>, for a response that covers less than was requested.</summary>
internal static class Coverage
{
    /// <summary>The response is as fresh as requested only for the writes of this site.</summary>
    public const string ThisSite = "this-site";

    /// <summary>The replicas that have responded may lack an acknowledged write.</summary>
    public const string SomeReplicas = "some-replicas";

    /// <summary>Whether a read of a shared table would promise more than one site can keep.</summary>
    public static bool AsksForAllWrites(RequestContext request) =>
        request.Options is var options
        && (
            options.Site == SiteChoice.Home
            || (
                options.SpecifiesConsistency
                && options.Consistency is ReadConsistency.Linearizable or ReadConsistency.Bounded
            )
        );

    /// <summary>
    /// What such a request of a table covers. Only the home of a single row has all its writes, and the default for
    /// reads is not to ask it.
    /// </summary>
    public static string? Of(RequestContext request, string table, bool mayGoToHome)
    {
        if (!request.Node.Sessions.Progress.IsShared(table))
        {
            return null;
        }

        if (request.Options.Site != SiteChoice.Home)
        {
            return request.MayChange ? null : ThisSite;
        }

        return mayGoToHome && RequestRouter.Find(request.Node, table) is { Definition.Homes.IsEmpty: false }
            ? null
            : ThisSite;
    }
}
