using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Decides where a request for a table is served: by the replicas of a table without a leader, by the site that is the
/// home of its rows, or through this cluster's Raft log.
/// </summary>
internal static class RequestRouter
{
    /// <summary>
    /// Whether any table has no leader. Most clusters have none, so their requests can skip the lookup.
    /// </summary>
    public static bool HasLeaderless(NodeServices node) => node.Leaderless is { Tables.Leaderless.Count: > 0 };

    /// <summary>The table, if this node knows it as a table without a leader; otherwise null.</summary>
    public static Table? Leaderless(NodeServices node, string table) => node.Leaderless?.Tables.FindLeaderless(table);

    /// <summary>Finds a table in this node's rows.</summary>
    public static Table? Find(NodeServices node, string table)
    {
        using var rows = node.Store.Read();
        return node.Definitions.Find(rows, table, rows.Position.Revision);
    }

    /// <summary>
    /// Finds a table that may have just been created. If no leader can be confirmed, this node's definition is used.
    /// </summary>
    public static async ValueTask<Table?> FindNewestAsync(RequestContext request, string table)
    {
        using var deadline = request.StartDeadline();
        // Wait until this node has applied every acknowledged write.
        _ = await request.Node.Gate.ConfirmAsync(deadline.Token);
        return Find(request.Node, table);
    }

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

        // There is no common home if some table has no homes (a null route), or if the homes differ.
        if (routes.Count == 0 || routes.Exists(route => route is null || route.Site?.Name != routes[0]?.Site?.Name))
        {
            return null;
        }

        // Each item of a batch is decided by itself, so one rejected row must not reject the others. If only some rows
        // are rejected, the request runs here. Otherwise the first route represents all.
        var rejections = routes.FindAll(static route => route!.Rejection is not null);
        return rejections.Count == 0 || rejections.Count == routes.Count ? routes[0] : null;

        ImmutableArray<TableHome> HomesOf(string table) =>
            request.Node.Definitions.Find(rows, table, rows.Position.Revision)?.Definition.Homes ?? [];
    }

    // Finds the route for one row; null if its table has no homes. The route has a rejection if the sender does not
    // share the table, if this site is the home but may not write yet, or if the home has left the table or can't be
    // reached.
    private static HomeRoute? RouteOf(RequestContext request, IRowReader rows, string table, byte[] key)
    {
        var found = request.Node.Definitions.Find(rows, table, rows.Position.Revision);
        var route = new HomeRoute(table, key, DefinitionRevision: found?.Revision ?? 0);
        if (request.Options.From is { Site: var sender } && found?.Definition.Sites.Contains(sender) != true)
        {
            return route with
            {
                Rejection = HomeWrite.HomeUnavailable(
                    $"the row's home does not share {table} with {sender} now; nothing was done"
                ),
            };
        }

        if (found?.Definition is not { Homes.IsEmpty: false } definition)
        {
            return null;
        }

        var home = HomeDefinition.SiteOf(definition.Homes, key)!;
        var local = OwnSite.Read(rows);
        if (home == local?.Name)
        {
            // IsHeld means that this site must hear from all others before it writes its rows. A stored cluster id that
            // is not this node's means a restore, which blocks the writes even before IsHeld is stored.
            var isBlocked = definition.Sharing.IsHeld || local.Cluster != request.Node.Options.ClusterId;
            return !isBlocked
                ? route
                : route with
                {
                    IsCatchingUp = true,
                    Rejection = HomeWrite.HomeUnavailable(
                        $"the site {home} writes the row once it has synchronized with all sites of "
                            + $"{table}, since it was restored or "
                            + $"has just got the table; "
                            + $"nothing was done. If they can't be reached, run 'raftctl table home {table} "
                            + $"{HomeDefinition.SiteOf(definition.Homes, [])} --force' there"
                    ),
                };
        }

        if (!definition.Sites.Contains(home))
        {
            return route with
            {
                Rejection = HomeWrite.HomeUnavailable(
                    $"the site {home}, where the row was written, has left {table}; nothing was done. "
                        + $"The site {definition.Sites[0]} takes its rows once it has synchronized with the "
                        + $"others, or by 'raftctl "
                        + $"table home --force'"
                ),
            };
        }

        var site = SiteRow.Read(rows, home);
        // A restored site has no working links until an operator resumes them. It has either not stored its new cluster
        // id yet, or has suspended its links.
        if (local is not null && (local.Cluster != request.Node.Options.ClusterId || site is { IsSuspended: true }))
        {
            var why = $"the row is written at the site {home}; nothing was done: {ShareAdvice.OfRestored(local.Name)}";
            return route with { Rejection = HomeWrite.HomeUnavailable(why) };
        }

        return site is not null
            ? route with
            {
                Site = site,
            }
            : route with
            {
                Rejection = HomeWrite.HomeUnavailable(
                    $"the site {home}, where the row is written, is not linked with this one: 'raftctl site add "
                        + $"{home} URL'"
                ),
            };
    }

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
