using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary><c>PUT</c> and <c>DELETE /v1/tables/{table}/columns/{column}</c>: changes one column of a table.</summary>
internal static class WriteColumn
{
    public static async ValueTask PutAsync(Call call)
    {
        var badFlag = call.Query.TakeFlag("erase", out var erases);
        var problem =
            ReadTarget(call, out var table, out var name, out var isForced)
            ?? badFlag
            ?? call.Query.RejectUnknown("force", "erase");
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, WriteTable.MaxBodyLength);
        if (request is not null)
        {
            var write = new ColumnWrite(table, name, request.Json, isForced) { Erases = erases };
            await RunAsync(call, table, write, request.Body);
        }
    }

    public static ValueTask DeleteAsync(Call call) =>
        (ReadTarget(call, out var table, out var name, out var isForced) ?? call.Query.RejectUnknown("force"))
            is { } problem
            ? call.RejectAsync(problem)
            : RunAsync(call, table, new ColumnWrite(table, name, (JsonElement?)null, isForced), body: default);

    public static ValueTask WriteResponseAsync(Call call, Result.ColumnChanged changed)
    {
        RowResponses.SetWritten(call, changed.Revision, changed.Table.Version, existed: true);
        call.Response.StatusCode = changed.IsNew ? StatusCodes.Status201Created : StatusCodes.Status200OK;
        if (changed.Warning is { } warning)
        {
            // The body can't carry it, because a caller may send that back as a definition.
            call.Response.Headers.Warning = $"299 - \"{warning}\"";
        }

        call.Response.ContentType = "application/json";
        return call.EndAsync(TableWriter.One(changed.Table));
    }

    private static ValueTask RunAsync(Call call, string table, ColumnWrite write, ReadOnlyMemory<byte> body)
    {
        // Requests for a table without a leader use this node's definition, so the next one must find the change here.
        call.HasSteps = true;
        call.AwaitsLocalApply = TableChecks.Stored(call, table) is null or { Leaderless: not null };
        return WritePath.RunAsync(call, write, body);
    }

    private static Problem? ReadTarget(Call call, out string table, out string name, out bool isForced)
    {
        isForced = false;
        var bytes = PercentEncoding.Decode(call.KeyText);
        name = Encoding.UTF8.GetString(bytes ?? []);
        var wrong =
            bytes is null || !System.Text.Unicode.Utf8.IsValid(bytes)
                ? "is not percent-encoded UTF-8"
                : Column.CheckName(name);
        return TablePath.ReadForWriting(call, out table)
            ?? (wrong is null ? null : Problem.Malformed("column", $"column {wrong}"))
            ?? call.Query.TakeFlag("force", out isForced);
    }
}
