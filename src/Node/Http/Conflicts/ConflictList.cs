using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Http.Leaderless;
using RaftCluster.Node.Http.Sites;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Conflicts;

/// <summary>
/// <c>GET /v1/conflicts?table=T</c>: rows whose versions stand side by side, and versions that lost, page by page. It is the same for shared
/// tables and for those without a leader.
/// </summary>
internal static class ConflictList
{
    /// <summary>The most rows of a page.</summary>
    public const int MostRows = 1000;

    /// <summary>A page ends behind the row with which its values have so many bytes.</summary>
    public const long MostBytes = 4 << 20;

    /// <summary>Answers the request.</summary>
    public static async ValueTask AnswerAsync(Call call)
    {
        var name = call.Query.Take("table") ?? "";
        var limit = MostRows;
        var problem = call.Query.TakeBound("start", out var start)
            ?? (call.Query.Take("limit") is not { } text ? null
                : Numbers.Read(text, 1, MostRows) is { } stated && (limit = (int)stated) > 0 ? null
                : Problem.Malformed("limit", $"limit is a whole number from 1 to {MostRows}, not '{text}'"))
            ?? call.Query.RefuseRest("table", "start", "limit")
            ?? (name.Length == 0 ? Problem.Malformed("table", "table is missing: the name of a shared table, or of one without a leader") : TableChecks.Check("table", name));
        Table? table = null;
        problem ??= Find(call, name, out table);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        // One row more than asked for says where the next page begins.
        var found = table!.Definition.Leaderless is null
            ? SharedConflicts.Read(call, table, start, limit + 1)
            : await CopiedVersions.ListAsync(call, table, start, limit + 1);
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        var shape = new RowShape(table.Definition);
        await call.EndJsonAsync(json =>
        {
            json.WriteStartArray("items");
            var (shown, bytes) = (0, 0L);
            for (; shown < Math.Min(found.Count, limit) && bytes < MostBytes; shown++)
            {
                json.WriteStartObject();
                json.WriteString("key", found[shown].Key);
                found[shown].Write(json, shape);
                json.WriteEndObject();
                bytes += found[shown].Length;
            }

            json.WriteEndArray();
            json.WriteString("next", shown < found.Count ? Encoding.UTF8.GetString(found[shown].Key) : null);
        });
    }

    /// <summary>Whether a request stays within the rows that its token is for.</summary>
    public static Problem? Limit(Call call, Caller caller) =>
        QueryParameters.Read(call.Target.Query, out var query) is null && query.Take("table") is { } table
            ? caller.Require(table, KeyRange.All)
            : null;

    private static Problem? Find(Call call, string name, out Table? table)
    {
        using var rows = call.Api.Store.Read();
        table = call.Api.Definitions.Find(rows, name, rows.Position.Revision);
        return table is null ? TableChecks.Absent(name)
            : table.Definition is { Leaderless: null, Sites.IsEmpty: true } && !call.Api.Store.Conflicts.Lost.ContainsKey(name) ? Problem.Malformed(
                "table", $"{name} has no conflicts, since its leader orders all writes: only shared tables and those without a leader have them")
            : null;
    }
}
