using RaftCluster.Node.Sites;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Api;

/// <summary>Says who serves the tables that a request touches: their copies, another site, or else this cluster's log.</summary>
internal static class RequestRouter
{
    /// <summary>Whether any table is served by its copies. Most clusters have none, and their requests need not ask further.</summary>
    public static bool HasLeaderless(NodeServices node) => node.Leaderless is { Tables.Leaderless.Count: > 0 };

    /// <summary>The table, if its copies serve it as far as this node knows.</summary>
    public static Table? Leaderless(NodeServices node, string table) => node.Leaderless?.Tables.FindLeaderless(table);

    /// <summary>Finds a table as this node has it.</summary>
    public static Table? Find(NodeServices node, string table)
    {
        using var rows = node.Store.Read();
        return node.Definitions.Find(rows, table, rows.Position.Revision);
    }

    /// <summary>Finds a table that may have been made a moment ago. Without a leader to ask, this node's definition counts.</summary>
    public static async ValueTask<Table?> FindNewestAsync(RequestContext request, string table)
    {
        using var deadline = request.StartDeadline();
        _ = await request.Node.Gate.ConfirmAsync(deadline.Token);
        return Find(request.Node, table);
    }

    /// <summary>Whether a request for one row goes to the row's home, if that is elsewhere. Writes do and reads don't, unless they say otherwise.</summary>
    public static bool MayGoHome(RequestContext request) =>
        request.Node.Store.HasHomes && (request.Terms.Site is { } site ? site == SiteTerm.Home : request.MayChange);

    /// <summary>Finds the other site that alone writes a row, or why that can't be asked.</summary>
    /// <returns>Null when this cluster answers.</returns>
    public static (SiteRow? Site, Problem? Refusal)? HomeOf(NodeServices node, string table, byte[] key)
    {
        using var rows = node.Store.Read();
        if (node.Definitions.Find(rows, table, rows.Position.Revision) is not { Definition.Homes: { IsEmpty: false } homes })
        {
            return null;
        }

        var (own, others) = SiteRow.ReadAll(rows);
        var home = HomeDefinition.SiteOf(homes, key);
        return home == own?.Name ? null
            : others.FirstOrDefault(other => other.Name == home) is { } site ? (site, null)
            : (null, HomeWrite.Away($"the site {home}, where the row is written, is not linked with this one: 'raftctl site add {home} URL'"));
    }

    /// <summary>Finds the home to which a request's transactions go, and one of their tables.</summary>
    /// <returns>Null when this cluster answers. It refuses those that write another site's rows.</returns>
    public static (SiteRow Site, string Table)? HomeOf(RequestContext request, IEnumerable<TransactionInput> transactions)
    {
        if (!request.Node.Store.HasHomes || request.Terms.Site == SiteTerm.Here || !transactions.All(MeansTheSameThere))
        {
            return null;
        }

        using var rows = request.Node.Store.Read();
        var touched = transactions.SelectMany(static transaction => transaction.Touches()).ToList();
        var homes = touched.Select(row => HomeDefinition.SiteOf(request.Node.Definitions.Find(rows, row.Table, rows.Position.Revision)?.Definition.Homes ?? [], row.Start.Span));
        return homes.Distinct().Take(2).ToList() is [{ } home] && SiteRow.Read(rows, home) is { } other && AreAllowed(request, transactions)
            ? (other, touched[0].Table)
            : null;
    }

    /// <summary>The home sees this site's token and not the caller's, so a forbidden request stays here, where it is refused.</summary>
    private static bool AreAllowed(RequestContext request, IEnumerable<TransactionInput> transactions) =>
        transactions.All(transaction => RequestAccess.OfTransaction(request, transaction) is null);

    /// <summary>Revisions, versions and leases are each cluster's own, in conditions and in rows that are read.</summary>
    private static bool MeansTheSameThere(TransactionInput transaction) =>
        !transaction.OnlyReads
        && !transaction.Leases().Any()
        && transaction.If.All(static condition => !condition.IsOfHistory)
        && transaction.Then.Concat(transaction.Else).All(static operation => operation.Head.Form.Effect == OperationEffect.WritesRow && !operation.MakesKey);
}
