using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Serves <c>raftctl site list</c>: the other sites (clusters that share tables with this one), and the state of the
/// links that pull their changes. It runs on the leader, which operates the links.
/// </summary>
internal static class SiteListing
{
    public static ValueTask RunAsync(RequestContext request) =>
        RequestAccess.CheckRight(request, Right.Monitor) is { } forbidden
            ? request.RejectAsync(forbidden)
            : ListAsync(request);

    /// <summary>Starts a comparison of this site's rows with another site's, and then lists the sites.</summary>
    public static ValueTask CompareAsync(RequestContext request, string site) =>
        RequestAccess.CheckRight(request, Right.Admin) is { } forbidden
            ? request.RejectAsync(forbidden)
            : ListAsync(request, site);

    /// <summary>
    /// Lists the sites, after starting a comparison with the site <paramref name="compared"/>, if any.
    /// </summary>
    private static ValueTask ListAsync(RequestContext request, string? compared = null) =>
        LeaderPath.RunAsync(
            request,
            async (request, cancellation) =>
            {
                // After a restore or a restart, the site first establishes the id under which it writes. Wait for that,
                // so that the list does not show the old one.
                if (!request.Node.Get<SiteService>().HasIdentity)
                {
                    await request.Node.Get<SiteService>().WaitForIdentityAsync(cancellation);
                }

                using var rows = request.ReadRows();
                if (compared is not null && SiteRow.Read(rows, compared) is { IsOutdated: true } outdated)
                {
                    var refusal = SiteFormat.Refusal(compared, outdated.Format);
                    return new Result.Declined(new Problem(ProblemCode.Conflict, $"{refusal}; nothing was done"));
                }

                if (compared is not null && !request.Node.Get<SiteService>().RequestComparison(rows, compared))
                {
                    return new Result.Declined(SiteRemoval.Absent(compared));
                }

                var localSite = OwnSite.Read(rows);
                var sites = request.Node.Get<SiteService>().GetStatuses(rows);
                var conflicts = request.Node.Store.Conflicts;
                // The sites that a table is shared with, but that have no link.
                var unlinked = request
                    .Node.Definitions.Shared(rows)
                    .SelectMany(static table => table.Definition.Sites)
                    .Distinct()
                    .Where(name => name != localSite?.Name && sites.TrueForAll(site => site.Row.Name != name))
                    .ToList();
                return new SitesListed(
                    rows.Position.Revision,
                    localSite,
                    sites,
                    unlinked,
                    conflicts.Open,
                    conflicts.Lost.Values.Sum(),
                    request.Node.Get<SiteService>().Warnings.Find(rows),
                    localSite is null ? [] : FindRecentlyUnshared(request.Node, rows),
                    request.Node.Get<SiteService>().GetFailovers(rows),
                    request.Node.Get<SiteService>().WhyUnfit(rows)
                );
            }
        );

    /// <summary>The tables whose sharing has ended within a day, so that an unintended end is noticed.</summary>
    private static List<Table> FindRecentlyUnshared(NodeServices node, IRowReader rows)
    {
        var since = UnixTime.ToMicroseconds(node.Time.GetUtcNow().AddDays(-1));
        return
        [
            .. node
                .Definitions.All(rows, rows.Position.Revision)
                .Where(table => table.Definition.SharingEnd?.Time > since),
        ];
    }
}
