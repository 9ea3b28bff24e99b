using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary>
/// Dispatches a request for rows by the kind of its table: with a leader, without one, or shared with other clusters
/// (sites). In a shared table, a row may be writable at only one site, its home.
/// </summary>
/// <remarks>
/// This node's table definitions decide, but they may be behind: a table may have been created a moment ago. So in two
/// cases it first fetches the newest definition. The request has an option such as <c>w=2</c> although the table is not
/// known to be without a leader, or the table is unknown and the request's form depends on its kind.
/// </remarks>
internal static class TableDispatch
{
    /// <summary>Builds a handler that chooses by the table in the path.</summary>
    /// <param name="leader">The handler for tables with a leader, and for tables that this node does not know.</param>
    public static Handler ByKindOfTable(Handler leader)
    {
        Handler local = call => DispatchInThisClusterAsync(call, leader);
        return call =>
        {
            if (FindLeaderless(call) is { } table)
            {
                return call.Api.LeaderlessRows.ServeRowsAsync(call, table);
            }

            return call.Api.SharedRows.TryServeAtHome(call, local) is { } atHome ? new ValueTask(atHome) : local(call);
        };
    }

    /// <summary>
    /// Rejects options that are only valid for a table without a leader; null if the request has none.
    /// </summary>
    public static Problem? RejectLeaderlessOptions(Call call) =>
        FirstLeaderlessOption(call) is { } option
            ? Problem.Malformed(
                option,
                $"{option} applies only to requests for the rows of a leaderless table; nothing was done"
            )
            : null;

    /// <summary>Serves a request in this cluster, for a table that is not known to be without a leader.</summary>
    private static ValueTask DispatchInThisClusterAsync(Call call, Handler leader)
    {
        if (FirstLeaderlessOption(call) is not null)
        {
            return DispatchWithLeaderlessOptionAsync(call);
        }

        return UnknownTable(call) is { } name ? DispatchByNewestDefinitionAsync(call, name, leader) : leader(call);
    }

    private static bool HasValidTableName(Call call, out string name) => TablePath.Read(call, out name) is null;

    /// <summary>The name of the request's first option for tables without a leader; null if it has none.</summary>
    private static string? FirstLeaderlessOption(Call call) =>
        call.Options.Replicas?.FirstOptionName ?? (call.Query.Has("conflicts") ? "conflicts" : null);

    /// <summary>
    /// The table of a patch or of a write with a ttl, if this node does not know it. It may have been created a moment
    /// ago, and the kinds of tables take different forms of these requests.
    /// </summary>
    private static string? UnknownTable(Call call)
    {
        var dependsOnKindOfTable = HttpMethods.IsPatch(call.Method) || call.Query.Has("ttl");
        if (!dependsOnKindOfTable || !HasValidTableName(call, out var name))
        {
            return null;
        }

        // The built-in table kv always exists. It is the only one whose rows are no objects.
        var isBuiltIn = !TableNames.HasObjects(name);
        return !isBuiltIn && RequestRouter.Find(call.Api, name) is null ? name : null;
    }

    private static async ValueTask DispatchByNewestDefinitionAsync(Call call, string name, Handler leader)
    {
        var table = await RequestRouter.FindNewestAsync(call, name);
        await (
            table is { Definition.Leaderless: not null }
                ? call.Api.LeaderlessRows.ServeRowsAsync(call, table)
                : leader(call)
        );
    }

    /// <summary>The table in the path, when it has no leader as far as this node knows.</summary>
    private static Table? FindLeaderless(Call call) =>
        RequestRouter.HasLeaderless(call.Api) && HasValidTableName(call, out var name)
            ? RequestRouter.Leaderless(call.Api, name)
            : null;

    /// <summary>
    /// The request has an option for tables without a leader, but this node knows no such table. Either it was just
    /// created or it has a leader, so the newest definition decides.
    /// </summary>
    private static async ValueTask DispatchWithLeaderlessOptionAsync(Call call)
    {
        if (!HasValidTableName(call, out var name))
        {
            await call.RejectAsync(RejectLeaderlessOptions(call)!);
            return;
        }

        var table = await RequestRouter.FindNewestAsync(call, name);
        if (table is null)
        {
            await call.RejectAsync(TableChecks.Absent(name));
        }
        else if (table.Definition.Leaderless is not null)
        {
            await call.Api.LeaderlessRows.ServeRowsAsync(call, table);
        }
        else if (!table.Definition.Sites.IsEmpty && IsAboutConflicts(call))
        {
            // A table that is shared with other sites has conflicts too.
            await call.Api.SharedRows.ServeVersionsAsync(call, table);
        }
        else
        {
            await call.RejectAsync(RejectLeaderlessOptions(call)!);
        }
    }

    /// <summary>
    /// Whether a request resolves or reads conflicts. Call it only for one with an option for tables without a leader.
    /// </summary>
    private static bool IsAboutConflicts(Call call)
    {
        // Replicas holds all those options except ?conflicts. So if it is null, the request has that one.
        var readsConflicts = call.Options.Replicas is null;
        var resolvesConflict = call.Options.Replicas?.Resolve is not null;
        return readsConflicts || resolvesConflict;
    }
}
