using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary><c>PUT</c> and <c>DELETE /v1/tables/{table}</c>: defines or drops a table.</summary>
internal static class WriteTable
{
    /// <summary>The maximum length of a definition, in bytes: enough for a thousand columns.</summary>
    public const int MaxBodyLength = 1 << 20;

    /// <summary>Creates a table, or changes its definition.</summary>
    public static async ValueTask PutAsync(Call call)
    {
        // With force, this site overrules a permanently lost one, for example to take over the rows whose home it was.
        var isForced = false;
        var problem =
            TablePath.ReadForWriting(call, out var table)
            ?? call.Query.TakeFlag("force", out isForced)
            ?? call.Query.RejectUnknown("force");
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, MaxBodyLength);
        if (request is null)
        {
            return;
        }

        var stored = TableChecks.Stored(call, table);
        if (RequestedDefinition.Read(table, request.Json, stored, out var specified) is { } fault)
        {
            await call.RejectAsync(Rejections.OfInput(fault));
            return;
        }

        // Requests for a table without a leader use this node's definition without consulting the leader. So the
        // response waits until this node has applied it, or the client's next request could miss it.
        call.HasSteps = true;
        call.AwaitsLocalApply = specified.Definition.Leaderless is not null;
        await WritePath.RunAsync(call, new TablePut(table, specified, isForced), request.Body);
    }

    public static ValueTask WriteResponseAsync(Call call, Result.TableDefined defined)
    {
        RowResponses.SetWritten(call, defined.Revision, defined.Version, defined.Existed);
        var body = new TableDefinedBody(
            defined.Revision,
            defined.Version,
            defined.Notes.Kept.IsEmpty ? null : defined.Notes.Kept,
            defined.Notes.Warnings.IsEmpty ? null : defined.Notes.Warnings
        );
        return call.EndJsonAsync(body, ResponseJson.Default.TableDefinedBody);
    }

    /// <summary>Removes a table and all of its rows.</summary>
    public static ValueTask DeleteAsync(Call call) =>
        (Check(call, out var table) ?? TableChecks.CheckRemovable(call, table)) is { } problem
            ? call.RejectAsync(problem)
            : TableDrop.RunAsync(call, table, call.Options.When);

    private static Problem? Check(Call call, out string table) =>
        TablePath.ReadForWriting(call, out table) ?? call.Query.RejectUnknown();
}

/// <summary><c>Kept</c> lists the settings that the table keeps although the request omitted them.</summary>
internal sealed record TableDefinedBody(
    long Revision,
    long Version,
    IEnumerable<string>? Kept,
    IEnumerable<string>? Warnings
);
