using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Changes or rows for another site, and the remaining chunks of a long transaction.</summary>
internal sealed record SitePageRead(SitePage Page, IEnumerable<ReadOnlyMemory<byte>>? Rest) : Result;

/// <summary>
/// The linked sites, the sites that tables name but that have no link, the numbers of open conflicts and lost
/// versions, the tables whose sharing has ended recently, and those in which this site's own rows wait (are held).
/// </summary>
internal sealed record SitesListed(
    long Revision,
    OwnSite? Local,
    List<SiteStatus> Linked,
    List<string> Unlinked,
    long Open,
    long Lost,
    List<SiteWarning> Warnings,
    List<Table> Unshared,
    List<FailoverStatus> Failovers,
    string? Unfit,
    List<string> Held
) : Result;
