using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// Extracts the site or table from the path of another site's request, so that <see cref="SiteRights"/> can decide on
/// access. Each method returns the caller with the rights that apply to the request, or null if it gets none.
/// </summary>
internal static class SiteAccess
{
    public static Caller? OfChanges(Call call, Caller site) =>
        SitePath.Read(call, out var name) is null ? SiteRights.ForChanges(site, name) : null;

    public static Caller? OfTransactions(Call call, Caller site) => SiteRights.ForTransactions(call, site);

    public static Caller? OfRows(Call call, Caller site) =>
        TablePath.Read(call, out var table) is null ? SiteRights.ForRows(call, site, table) : null;
}
