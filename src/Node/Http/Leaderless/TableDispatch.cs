using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Sites;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>Serves a request for rows of a table that has no leader.</summary>
internal delegate ValueTask LeaderlessHandler(Call call, Table table);

/// <summary>
/// Dispatches a request for rows by the kind of its table: with a leader, without one, or shared with a home at another
/// site.
/// </summary>
internal static class TableDispatch
{
    /// <summary>Builds a handler that chooses by the table in the path.</summary>
    /// <param name="leader">The handler for tables with a leader, and for tables that this node does not know.</param>
    /// <param name="leaderless">The handler for tables without a leader.</param>
    public static Handler Table(Handler leader, LeaderlessHandler leaderless)
    {
        // Serves the request in this cluster, if the table is not known to be without a leader. This node's definitions
        // may be behind, so it looks up the newest one where the request suggests such a table.
        Handler local = call =>
        {
            if (FirstLeaderlessOption(call) is not null)
            {
                return DispatchWithLeaderlessOptionAsync(call, leaderless);
            }

            return UnknownTable(call) is { } name
                ? DispatchByNewestDefinitionAsync(call, name, leader, leaderless)
                : leader(call);
        };
        return call =>
        {
            if (FindLeaderless(call) is { } table)
            {
                return leaderless(call, table);
            }

            // TryRespond takes over a request for a shared row whose home may be another site.
            return HomeRequest.TryRespond(call, local, out var response) ? response : local(call);
        };
    }

    /// <summary>
    /// Rejects options that are only valid for a table without a leader; null if the request has none.
    /// </summary>
    public static Problem? Reject(Call call) =>
        FirstLeaderlessOption(call) is { } option
            ? Problem.Malformed(
                option,
                $"{option} is about the replicas of a table without a leader, and this is none; nothing was done"
            )
            : null;

    private static bool HasValidTableName(Call call, out string name) => TablePath.Read(call, out name) is null;

    /// <summary>The name of the request's first option for tables without a leader; null if it has none.</summary>
    private static string? FirstLeaderlessOption(Call call) =>
        call.Options.Replicas?.FirstOptionName ?? (call.Query.Has("conflicts") ? "conflicts" : null);

    /// <summary>
    /// The table of a patch or of a write with a ttl, if this node does not know it. It may have been created a moment
    /// ago, and the kinds of tables take different forms of these requests.
    /// </summary>
    private static string? UnknownTable(Call call) =>
        (HttpMethods.IsPatch(call.Method) || call.Query.Has("ttl"))
        && HasValidTableName(call, out var name)
        // Only kv has no objects as rows, and it always exists.
        && TableNames.HasObjects(name)
        && RequestRouter.Find(call.Api, name) is null
            ? name
            : null;

    private static async ValueTask DispatchByNewestDefinitionAsync(
        Call call,
        string name,
        Handler leader,
        LeaderlessHandler leaderless
    ) =>
        await (
            await RequestRouter.FindNewestAsync(call, name) is { Definition.Leaderless: not null } table
                ? leaderless(call, table)
                : leader(call)
        );

    /// <summary>The table in the path, when it has no leader as far as this node knows.</summary>
    private static Table? FindLeaderless(Call call) =>
        RequestRouter.HasLeaderless(call.Api) && HasValidTableName(call, out var name)
            ? RequestRouter.Leaderless(call.Api, name)
            : null;

    /// <summary>
    /// The request has an option for tables without a leader, but this node knows no such table. Either it was just
    /// created or it has a leader, so the newest definition decides.
    /// </summary>
    private static async ValueTask DispatchWithLeaderlessOptionAsync(Call call, LeaderlessHandler leaderless)
    {
        if (!HasValidTableName(call, out var name))
        {
            await call.RejectAsync(Reject(call)!);
            return;
        }

        var newest = await RequestRouter.FindNewestAsync(call, name);
        await (
            newest switch
            {
                null => call.RejectAsync(TableChecks.Absent(name)),
                { Definition.Leaderless: not null } table => leaderless(call, table),
                // A shared table has conflicts too, so it accepts conflicts=true (which leaves Replicas null) and
                // Raft-Resolve.
                { Definition.Sites.IsEmpty: false } shared
                    when call.Options.Replicas is null or { Resolve: not null } => SharedRow.RespondAsync(call, shared),
                _ => call.RejectAsync(Reject(call)!),
            }
        );
    }
}
