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

    /// <summary>Lets this site write its own rows without waiting for the others, and then lists the sites.</summary>
    /// <param name="site">This cluster's name, as the caller specified it.</param>
    public static ValueTask ResumeAsync(RequestContext request, string site) =>
        RequestAccess.CheckRight(request, Right.Admin) is { } forbidden
            ? request.RejectAsync(forbidden)
            : LeaderPath.RunAsync(request, (request, cancellation) => ResumeAtLeaderAsync(request, site, cancellation));

    private static async ValueTask<Result?> ResumeAtLeaderAsync(
        RequestContext request,
        string site,
        CancellationToken cancellation
    )
    {
        // The first leader after a start blocks the homes before it has its identity, and must not undo this later.
        var service = request.Node.Get<SiteService>();
        if (!await service.WaitForIdentityAsync(cancellation))
        {
            return new Result.Declined();
        }

        if (HomeRouter.LocalSiteOf(request.Node) != site)
        {
            return new Result.Declined(
                new Problem(ProblemCode.Conflict, $"{site} is not this cluster's own name; nothing was done")
            );
        }

        try
        {
            await service.ResumeAsync(cancellation);
        }
        catch (LinkException)
        {
            // A table has changed meanwhile, or the leadership has ended. The next attempt continues.
            return null;
        }

        using var rows = request.ReadRows();
        return List(request.Node, rows);
    }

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

                return List(request.Node, rows);
            }
        );

    private static SitesListed List(NodeServices node, IRowReader rows)
    {
        var service = node.Get<SiteService>();
        var localSite = OwnSite.Read(rows);
        var sites = service.GetStatuses(rows);
        var conflicts = node.Store.Conflicts;
        var shared = node.Definitions.Shared(rows).ToList();
        // The sites that a table is shared with, but that have no link.
        var unlinked = shared
            .SelectMany(static table => table.Definition.Sites)
            .Distinct()
            .Where(name => name != localSite?.Name && sites.TrueForAll(site => site.Row.Name != name))
            .ToList();
        var held = shared
            .Where(table => localSite is not null && HomeManager.BlocksRows(table, localSite.Name))
            .Select(static table => table.Name)
            .ToList();
        return new SitesListed(
            rows.Position.Revision,
            localSite,
            sites,
            unlinked,
            conflicts.Open,
            conflicts.Lost.Values.Sum(),
            service.Warnings.Find(rows),
            localSite is null ? [] : FindRecentlyUnshared(node, rows),
            service.GetFailovers(rows),
            service.WhyUnfit(rows),
            held
        );
    }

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
