using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Api;

/// <summary>Lets a session go on at another site, so that a client reads its own writes there too.</summary>
internal interface ISiteSessions
{
    /// <summary>This site's identity; null if the cluster is not a site.</summary>
    OwnSite? Self { get; }

    IEnumerable<string> SharedTables { get; }

    bool IsShared(string table);

    /// <summary>Whether some link brings the changes of the site with this first id.</summary>
    bool IsLinked(ulong firstId);

    /// <summary>Whether an operator has removed the site with this first id.</summary>
    bool WasRemoved(ulong firstId);

    /// <summary>The last revision up to this applied one that concerns other sites.</summary>
    long LastSharedRevision(long revision);

    /// <summary>Whether the session has seen changes that are missing here, and may concern a table.</summary>
    bool MustWait(RequestContext request, string table);

    /// <summary>Waits for those changes, and deducts that time from the request's timeout.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables);

    /// <summary>Waits for those changes for at most the given time.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    ValueTask<Problem?> WaitAsync(RequestContext request, IEnumerable<string> tables, TimeSpan wait);
}
