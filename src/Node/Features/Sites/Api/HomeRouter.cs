using System.Collections.Immutable;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Finds the site that serves a request for shared rows.</summary>
/// <remarks>
/// Sites are clusters that share a table. Such a table may give each row a home, by the prefix of its key: the one site
/// that may write it. If the home of <c>eu/</c> is site A, then site B forwards a write of <c>eu/7</c> to A. A
/// <see cref="HomeRoute"/> says where a row's request goes: to another site (<c>RemoteHome</c>), nowhere
/// (<c>Rejection</c>), or to this site (<c>IsLocal</c>).
/// </remarks>
internal static class HomeRouter
{
    /// <summary>
    /// Whether the request may have to be routed by the home of its rows. That applies to writes, to reads that request
    /// it, and to requests from another site (<c>Options.From</c> names that site).
    /// </summary>
    public static bool MayRouteToHome(RequestContext request) =>
        request.Options.From is not null
        || (request.Node.Store.HasHomes && (request.MayChange || request.Options.Site == SiteChoice.Home));

    /// <summary>This cluster's site name; null while it has none.</summary>
    public static string? LocalSiteOf(NodeServices node)
    {
        using var rows = node.Store.Read();
        return OwnSite.Read(rows)?.Name;
    }

    /// <summary>Finds the route to the one site that may write a row, or the reason why no site can.</summary>
    /// <returns>Null when the table has no homes.</returns>
    public static HomeRoute? HomeOf(RequestContext request, string table, byte[] key)
    {
        using var rows = request.ReadRows();
        return RouteOf(request, rows, table, key);
    }

    /// <summary>Finds the home that all rows of a request's transactions have in common.</summary>
    /// <remarks>
    /// A request is forwarded whole or not at all. If <c>eu/</c> has its home at A and <c>us/</c> at B, then B forwards
    /// a batch that writes <c>eu/1</c> and <c>eu/2</c>. It runs a batch of <c>eu/1</c> and <c>us/1</c> itself, where
    /// the first item is rejected and the second applied.
    /// </remarks>
    /// <returns>
    /// Null if the request runs in this cluster, which then rejects the transactions that write another site's rows.
    /// </returns>
    public static HomeRoute? HomeOf(RequestContext request, IEnumerable<TransactionInput> transactions)
    {
        if (!transactions.All(IsPortable) || !AreAllowed(request, transactions))
        {
            return null;
        }

        using var rows = request.ReadRows();
        // One route for each combination of a table and a home.
        var routes = transactions
            .SelectMany(static transaction => transaction.Touches())
            .DistinctBy(row => (row.Table, HomeDefinition.SiteOf(HomesOf(row.Table), row.Start.Span)))
            .Select(row => RouteOf(request, rows, row.Table, row.Start.ToArray()))
            .ToList();
        // A request from another site is not forwarded again, so all of its rows must have their home here.
        if (
            request.Options.From is not null
            && routes.Find(static route => route is { IsLocal: false }) is { } rejected
        )
        {
            return rejected;
        }

        // A null route is a table without homes. A route without a RemoteHome is local or rejected.
        var haveSameHome =
            routes.Count > 0
            && routes.TrueForAll(route => route is not null && route.RemoteHome?.Name == routes[0]?.RemoteHome?.Name);
        if (!haveSameHome)
        {
            return null;
        }

        // Each item of a batch is decided by itself, so one rejected row must not reject the others. If only some rows
        // are rejected, the request runs here. Otherwise the first route represents all.
        var rejections = routes.FindAll(static route => route!.Rejection is not null);
        var areOnlySomeRejected = rejections.Count > 0 && rejections.Count < routes.Count;
        return areOnlySomeRejected ? null : routes[0];

        ImmutableArray<TableHome> HomesOf(string table) =>
            request.Node.Definitions.Find(rows, table, rows.Position.Revision)?.Definition.Homes ?? [];
    }

    /// <summary>Finds the route for one row; null if its table has no homes.</summary>
    private static HomeRoute? RouteOf(RequestContext request, IRowReader rows, string table, byte[] key)
    {
        var found = request.Node.Definitions.Find(rows, table, rows.Position.Revision);
        var route = new HomeRoute(table, key, DefinitionRevision: found?.Revision ?? 0);
        // 1. A request that another site has forwarded must come from a site that shares the table.
        if (request.Options.From is { Site: var sender } && found?.Definition.Sites.Contains(sender) != true)
        {
            return Rejected(route, $"the row's home site does not share {table} with {sender} now; nothing was done");
        }

        if (request.Options.From is { } from && RejectedForSender(request, rows, route, from) is { } ofCopy)
        {
            return ofCopy;
        }

        if (StandbyCredential.WhyRejected(request, rows) is { } outdated)
        {
            return Rejected(route, outdated);
        }

        if (found?.Definition is not { Homes.IsEmpty: false } definition)
        {
            return null;
        }

        // 2. If this site is the home, the request runs here.
        var home = HomeDefinition.SiteOf(definition.Homes, key)!;
        var local = OwnSite.Read(rows);

        // A restore gives the cluster a new id, while the site's row still has the old one for a while.
        var isRestored = local is not null && local.Cluster != request.Node.Options.ClusterId;
        if (home == local?.Name)
        {
            // A site that has just got the table, has restarted or was restored may lack writes of its own rows. So it
            // must first catch up with all other sites. IsHeld records that in the definition, but is set only some
            // time after a restore, and isRestored covers that gap.
            var mustCatchUp = definition.Sharing.IsHeld || isRestored;
            return mustCatchUp ? RejectedUntilCaughtUp(route, home) : route;
        }

        // 3. Another site is the home. It must still share the table, and be linked with this one.
        if (!definition.Sites.Contains(home))
        {
            return Rejected(
                route,
                $"the site {home}, the row's home, no longer shares {table}; nothing was done. The site "
                    + $"{definition.Sites[0]} takes over its rows once it has synchronized with the others, or when "
                    + "you run 'raftctl table home --force'"
            );
        }

        // The link to the home. A restored site suspends its links, until an operator resumes them.
        var link = SiteRow.Read(rows, home);
        if (local is not null && (isRestored || link is { IsSuspended: true }))
        {
            return Rejected(
                route,
                $"the row can be written only at the site {home}; nothing was done: {ShareAdvice.OfSuspended(local)}"
            );
        }

        if (link is null)
        {
            return Rejected(
                route,
                $"the site {home}, the only one that may write the row, is not linked with this site: run 'raftctl "
                    + $"site add {home} URL'"
            );
        }

        if (request.MayChange && !request.Node.Get<SiteService>().MayForward)
        {
            const string Why = "this node has not caught up with a leader since its start; nothing was done";
            return Rejected(route, Why) with { IsCatchingUp = true };
        }

        return route with
        {
            RemoteHome = link,
        };
    }

    /// <summary>
    /// Rejects a request from a cluster that only poses as another site, because it was started on a copy of that
    /// site's disks. The sender's log position (its claim) reveals that. While the real site is being asked about it,
    /// the request is rejected too, and so is one from an outdated site. Returns null if the sender is accepted.
    /// </summary>
    private static HomeRoute? RejectedForSender(
        RequestContext request,
        IRowReader rows,
        HomeRoute route,
        SendingSite from
    )
    {
        if (SiteRow.Read(rows, from.Site) is not { } site)
        {
            return Rejected(route, $"the row's home site has no link by which to verify {from.Site}; nothing was done");
        }

        if (site.IsOutdated)
        {
            return Rejected(route, $"{SiteFormat.Refusal(site.Name, site.Format)}; nothing was done");
        }

        return request.Node.Get<SiteService>().Claims.Judge(site, from.Claim, from.Run) switch
        {
            ClaimVerdict.Copy => Rejected(route, $"{SiteClaims.Explain(site)}; nothing was done"),
            ClaimVerdict.Pending => Rejected(
                route,
                $"the row's home site has not yet verified the identity of the site {site.Name}; nothing was done. It "
                    + $"must be able to reach {site.Name}: see 'raftctl site list' there"
            ) with
            {
                IsCatchingUp = true,
            },
            _ => null,
        };
    }

    private static HomeRoute RejectedUntilCaughtUp(HomeRoute route, string home)
    {
        var why =
            $"the site {home} can't write the row until it has synchronized with all sites of {route.Table}, because "
            + "it has restarted, was restored, or has just received the table; nothing was done. If they can't be "
            + $"reached, and none has taken over from {home}, run 'raftctl site resume' there";
        return Rejected(route, why) with { IsCatchingUp = true };
    }

    private static HomeRoute Rejected(HomeRoute route, string why) =>
        route with
        {
            Rejection = HomeWrite.HomeUnavailableError(why),
        };

    /// <summary>
    /// Whether the caller may run all the transactions. The home sees this site's token and not the caller's, so a
    /// forbidden request must stay here, where it is rejected.
    /// </summary>
    private static bool AreAllowed(RequestContext request, IEnumerable<TransactionInput> transactions) =>
        transactions.All(transaction => RequestAccess.CheckTransaction(request, transaction) is null);

    /// <summary>
    /// Whether a transaction means the same at another site. Revisions, versions and leases differ between clusters,
    /// both in conditions and in rows that are read.
    /// </summary>
    private static bool IsPortable(TransactionInput transaction) =>
        !transaction.OnlyReads
        && !transaction.Leases().Any()
        && transaction.If.All(static condition => !condition.ComparesHistory)
        && transaction
            .Then.Concat(transaction.Else)
            // Only writes of single rows with known keys qualify.
            .All(static operation =>
                operation.Head.Form.Effect == OperationEffect.WritesRow && !operation.GeneratesKey
            );
}
