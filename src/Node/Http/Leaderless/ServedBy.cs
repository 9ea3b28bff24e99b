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
internal static class ServedBy
{
    /// <summary>Builds a handler that chooses by the table in the path.</summary>
    /// <param name="leader">The handler for tables with a leader, and for tables that this node does not know.</param>
    /// <param name="copies">The handler for tables without a leader.</param>
    public static Handler Table(Handler leader, LeaderlessHandler copies)
    {
        Handler here = call =>
        {
            if (Stated(call) is not null)
            {
                return FindNewestAsync(call, copies);
            }

            return UnknownTable(call) is { } name ? ChooseAnewAsync(call, name, leader, copies) : leader(call);
        };
        return call => Find(call) is { } table ? copies(call, table)
            : HomeRequest.TryAnswer(call, here, out var answer) ? answer
            : here(call);
    }

    /// <summary>
    /// Rejects options that are only valid for a table without a leader; null if the request has none.
    /// </summary>
    public static Problem? Refuse(Call call) => Stated(call) is { } term
        ? Problem.Malformed(term, $"{term} is about the replicas of a table without a leader, and this is none; nothing was done")
        : null;

    private static string? Stated(Call call) =>
        call.Options.Copies?.First ?? (call.Query.Has("conflicts") ? "conflicts" : null);

    /// <summary>
    /// The table of a patch or of a write with a ttl, if this node does not know it. It may have been created a moment
    /// ago, and the kinds of tables take different forms of these requests.
    /// </summary>
    private static string? UnknownTable(Call call) =>
        (HttpMethods.IsPatch(call.Method) || call.Query.Has("ttl"))
        && TablePath.Read(call, out var name) is null && TableNames.HasObjects(name)
        && RequestRouter.Find(call.Api, name) is null
            ? name
            : null;

    private static async ValueTask ChooseAnewAsync(Call call, string name, Handler leader, LeaderlessHandler copies) =>
        await (await RequestRouter.FindNewestAsync(call, name) is { Definition.Leaderless: not null } table
            ? copies(call, table)
            : leader(call));

    /// <summary>The table in the path, when it has no leader as far as this node knows.</summary>
    private static Table? Find(Call call) =>
        RequestRouter.HasLeaderless(call.Api) && TablePath.Read(call, out var name) is null ? RequestRouter.Leaderless(call.Api, name) : null;

    /// <summary>
    /// The request has an option for tables without a leader, but this node knows no such table. Either it was just
    /// created or it has a leader, so the newest definition decides.
    /// </summary>
    private static async ValueTask FindNewestAsync(Call call, LeaderlessHandler copies)
    {
        if (TablePath.Read(call, out var name) is not null)
        {
            await call.RefuseAsync(Refuse(call)!);
            return;
        }

        var newest = await RequestRouter.FindNewestAsync(call, name);
        await (newest switch
        {
            null => call.RefuseAsync(TableChecks.Absent(name)),
            { Definition.Leaderless: not null } table => copies(call, table),
            { Definition.Sites.IsEmpty: false } shared when call.Options.Copies is null or { Resolve: not null } =>
                SharedRow.AnswerAsync(call, shared),
            _ => call.RefuseAsync(Refuse(call)!),
        });
    }
}
