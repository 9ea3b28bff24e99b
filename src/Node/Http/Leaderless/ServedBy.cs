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
    public static Handler Table(Handler leader, LeaderlessHandler copies) => call =>
        Find(call) is { } table ? copies(call, table)
        : HomeRequest.TryAnswer(call, out var answer) ? answer
        : Stated(call) is { } term ? FindNewestAsync(call, term, copies)
        : leader(call);

    /// <summary>Refuses what a request asks of copies, where there is no table that has none but copies.</summary>
    public static Problem? Refuse(Call call) => Stated(call) is { } term
        ? Problem.Malformed(term, $"{term} is about the copies of a table without a leader, and this is none; nothing was done")
        : null;

    private static string? Stated(Call call) => call.Terms.Copies?.First ?? (call.Query.Has("conflicts") ? "conflicts" : null);

    /// <summary>The table in the path, when it has no leader as far as this node knows.</summary>
    private static Table? Find(Call call) =>
        call.Api.Leaderless is { } node && node.Tables.Leaderless.Count > 0 && TablePath.Read(call, out var name) is null
            ? node.Tables.FindLeaderless(name)
            : null;

    /// <summary>The request says what it wants of the copies, so its table was made a moment ago, or has a leader: this node finds out.</summary>
    private static async ValueTask FindNewestAsync(Call call, string term, LeaderlessHandler copies)
    {
        using (var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time))
        {
            _ = await call.Api.Gate.ConfirmAsync(deadline.Token);
        }

        await (Find(call) is { } table ? copies(call, table)
            : FindShared(call) is { } shared ? SharedRow.AnswerAsync(call, shared)
            : TablePath.Read(call, out var name) is null && !IsThere(call, name) ? call.RefuseAsync(TableChecks.Absent(name))
            : call.RefuseAsync(Refuse(call)!));
    }

    /// <summary>The table in the path, when other clusters write it too: its rows can have several versions.</summary>
    private static Table? FindShared(Call call)
    {
        using var rows = call.Api.Store.Read();
        return TablePath.Read(call, out var name) is null
            && call.Terms.Copies is null or { Resolve: not null }
            && call.Api.Definitions.Find(rows, name, rows.Position.Revision) is { Definition.Sites.IsEmpty: false } table
                ? table
                : null;
    }

    private static bool IsThere(Call call, string name)
    {
        using var rows = call.Api.Store.Read();
        return call.Api.Definitions.Find(rows, name, rows.Position.Revision) is not null;
    }
}
