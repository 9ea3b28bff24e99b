using RaftCluster.Node.Api;
using RaftCluster.Node.Sites;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http;

/// <summary><c>PUT</c> and <c>DELETE /v1/tables/{table}</c>.</summary>
internal static class WriteTable
{
    /// <summary>The longest definition, in bytes: room for a thousand columns.</summary>
    private const int Longest = 1 << 20;

    /// <summary>Makes a table, or defines it anew.</summary>
    public static async ValueTask PutAsync(Call call)
    {
        var isForced = false;
        var problem = TablePath.ReadForWriting(call, out var table)
            ?? call.Query.TakeSwitch("force", out isForced)
            ?? call.Query.RefuseRest("force");
        JsonRequest? request = null;
        if (problem is null)
        {
            (problem, request) = await JsonRequest.ReadAsync(call, Longest, JsonRequest.Types);
        }

        using (request)
        {
            var definition = TableDefinition.Free;
            if (problem is null && (DefinitionReader.Read(table, request!.Json, out definition) ?? DefaultSlips.Find(request.Json, TableChecks.Stored(call, table))) is { } fault)
            {
                problem = Refusals.OfInput(fault);
            }

            // Requests for such rows ask no leader, and so go by the definition that this node has.
            call.AwaitsOwnWrite = problem is null && definition.Leaderless is not null;
            await (problem is not null
                ? call.RefuseAsync(problem)
                : WritePath.RunAsync(
                    call, new TablePut(table, definition, isForced, StatementOf(call, request!)), request!.Body));
        }
    }

    /// <summary>Removes a table and all of its rows.</summary>
    public static ValueTask DeleteAsync(Call call) => (Check(call, out var table) ?? TableChecks.CheckRemovable(call, table)) is { } problem
        ? call.RefuseAsync(problem)
        : TableDrop.RunAsync(call, table, call.Options.When);

    /// <summary>
    /// The client of 0.2.0 ends a sharing by a conditional write with a key, and is the rare program that states no
    /// name.
    /// </summary>
    private static SharingStatement StatementOf(Call call, JsonRequest request)
    {
        if (request.Json.TryGetProperty("sites", out _))
        {
            return SharingStatement.Stated;
        }

        return call.Options is { IfMatch.Any: false, IdempotencyKey: not null }
            && call.Request.Headers.UserAgent.Count == 0
            ? SharingStatement.LikeOldUnshare
            : SharingStatement.None;
    }

    private static Problem? Check(Call call, out string table) =>
        TablePath.ReadForWriting(call, out table)
        ?? call.Query.RefuseRest();
}
