using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>Looks up the table of a request, whose kind decides where the request is served.</summary>
internal static class RequestRouter
{
    /// <summary>
    /// Whether any table has no leader. Most clusters have none, so their requests can skip the lookup.
    /// </summary>
    public static bool HasLeaderless(NodeServices node) => node.Leaderless is { Tables.Leaderless.Count: > 0 };

    /// <summary>The table, if this node knows it as a table without a leader; otherwise null.</summary>
    public static Table? Leaderless(NodeServices node, string table) => node.Leaderless?.Tables.FindLeaderless(table);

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
}
