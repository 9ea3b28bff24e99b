using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.Sites;

internal static class SiteRoutes
{
    private static readonly Route _sites = new("/v1/sites", Get(SiteList.RespondAsync, SiteSpec.List))
    {
        RightToRead = Permissions.SeeCluster,
        Capability = Capability.Monitor,
    };

    private static readonly Route _siteChanges = new(
        "/v1/sites/{name}/changes",
        Open(GetWithoutHead(SiteFeed.RespondAsync, SiteSpec.Follow))
    )
    {
        ForSites = static (call, site) =>
            SitePath.Read(call, out var name) is null ? SiteRights.ForChanges(site, name) : null,
    };

    private static readonly Route _siteCompare = new(
        "/v1/sites/{name}/compare",
        Post(Audited.As("site.compare", SiteList.CompareAsync), SiteSpec.Compare)
    );

    private static readonly Route _siteResume = new(
        "/v1/sites/{name}/resume",
        Post(Audited.As("site.resume", SiteList.ResumeAsync), SiteSpec.Resume)
    );

    private static readonly Route _siteFailover = new(
        "/v1/sites/{name}/failover",
        Post(Audited.As("site.failover", SiteFailoverEndpoint.FailOverAsync), SiteSpec.FailOver)
    );

    private static readonly Route _siteFailback = new(
        "/v1/sites/{name}/failback",
        Post(Audited.As("site.failback", SiteFailoverEndpoint.FailBackAsync), SiteSpec.FailBack)
    );

    private static readonly Route _site = new(
        "/v1/sites/{name}",
        Put(Audited.As("site.put", SitePut.RespondAsync), SiteSpec.Put),
        Delete(Audited.As("site.remove", SiteDelete.RespondAsync), SiteSpec.Delete)
    );

    public static IReadOnlyList<Route> All { get; } =
    [_sites, _site, _siteChanges, _siteCompare, _siteResume, _siteFailover, _siteFailback];

    public static Route? Find(string path)
    {
        if (!path.StartsWith(SitePath.Root, StringComparison.Ordinal))
        {
            return path == _sites.Path ? _sites : null;
        }

        return SitePath.SuffixOf(path) switch
        {
            SitePath.Changes => _siteChanges,
            SitePath.Compare => _siteCompare,
            SitePath.Resume => _siteResume,
            SitePath.Failover => _siteFailover,
            SitePath.Failback => _siteFailback,
            _ => _site,
        };
    }
}
