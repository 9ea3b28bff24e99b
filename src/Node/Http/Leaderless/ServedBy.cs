using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>Answers a request for rows of a table that has no leader.</summary>
internal delegate ValueTask LeaderlessHandler(Call call, Table table);

/// <summary>Sends a request for rows to whoever serves its table.</summary>
internal static class ServedBy
{
    /// <summary>Chooses by the table in the path.</summary>
    /// <param name="leader">Answers for tables whose rows the leader writes, and for those that this node does not know.</param>
    /// <param name="copies">Answers for the others.</param>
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

    /// <summary>Refuses what a request asks of copies, where there is no table that has none but copies.</summary>
    public static Problem? Refuse(Call call) => Stated(call) is { } term
        ? Problem.Malformed(term, $"{term} is about the replicas of a table without a leader, and this is none; nothing was done")
        : null;

    private static string? Stated(Call call) =>
        call.Options.Copies?.First ?? (call.Query.Has("conflicts") ? "conflicts" : null);

    /// <summary>
    /// The table of a patch or of a write with a ttl, if this node does not know it. It may have been made a moment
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

    /// <summary>The request says what it wants of the copies, so its table was made a moment ago, or has a leader: this node finds out.</summary>
    private static async ValueTask FindNewestAsync(Call call, LeaderlessHandler copies)
    {
        await (TablePath.Read(call, out var name) is not null ? call.RefuseAsync(Refuse(call)!) : await RequestRouter.FindNewestAsync(call, name) switch
        {
            null => call.RefuseAsync(TableChecks.Absent(name)),
            { Definition.Leaderless: not null } table => copies(call, table),
            { Definition.Sites.IsEmpty: false } shared when call.Options.Copies is null or { Resolve: not null } =>
                SharedRow.AnswerAsync(call, shared),
            _ => call.RefuseAsync(Refuse(call)!),
        });
    }
}
