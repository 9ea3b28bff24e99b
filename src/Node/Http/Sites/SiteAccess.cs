using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// Extracts the site or table from the path of another site's request, so that <see cref="SiteRights"/> can decide on
/// access. Each method returns the caller with the rights that apply to the request, or null if it gets none.
/// </summary>
internal static class SiteAccess
{
    /// <summary>For a request of the changes that are meant for the site in the path.</summary>
    public static Caller? OfChanges(Call call, Caller site)
    {
        var pathError = SitePath.Read(call, out var name);
        return pathError is null ? SiteRights.ForChanges(site, name) : null;
    }

    /// <summary>For a transaction or a batch, whose path names no table.</summary>
    public static Caller? OfTransactions(Call call, Caller site) => SiteRights.ForTransactions(call, site);

    /// <summary>For a request of rows of the table in the path.</summary>
    public static Caller? OfRows(Call call, Caller site)
    {
        var pathError = TablePath.Read(call, out var table);
        return pathError is null ? SiteRights.ForRows(call, site, table) : null;
    }
}
