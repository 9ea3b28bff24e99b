using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http;

/// <summary><c>POST /v1/tables/{table}/ensure</c>: creates a table, or adds what it lacks.</summary>
internal static class EnsureTable
{
    public static async ValueTask PostAsync(Call call)
    {
        var isDryRun = false;
        var problem =
            TablePath.ReadForWriting(call, out var table)
            ?? call.Query.TakeFlag("dry-run", out isDryRun)
            ?? call.Query.RejectUnknown("dry-run")
            ?? CheckTarget(table);
        using var request = await JsonRequest.ReadOrRejectAsync(call, problem, WriteTable.MaxBodyLength);
        if (request is null)
        {
            return;
        }

        call.AllowRetries(RetrySafety.Idempotent);
        call.OnlyReads = isDryRun;
        await (
            WantedTable.Read(table, request.Json, TableChecks.Stored(call, table), out var wanted) is { } fault
                ? call.RejectAsync(Rejections.OfInput(fault))
                : ReadPath.RunAsync(call, new TableEnsure(wanted, isDryRun, request.Body))
        );
    }

    public static ValueTask WriteResponseAsync(Call call, TableEnsured ensured)
    {
        var status = ensured switch
        {
            { Building.Count: > 0 } => StatusCodes.Status202Accepted,
            { IsCreated: true } => StatusCodes.Status201Created,
            _ => StatusCodes.Status200OK,
        };
        call.SetHeaders(status, ensured.Revision);
        var changes = ensured.Changes.Select(static change => new SchemaChangeBody(change.Kind, change.Name));
        var body = new TableEnsuredBody(
            ensured.Revision,
            [.. changes],
            ensured.Kept,
            ensured.Warnings,
            ensured.Building
        );
        return call.EndJsonAsync(body, ResponseJson.Default.TableEnsuredBody);
    }

    private static Problem? CheckTarget(string table) =>
        table == TableNames.KeyValue
            ? Problem.Malformed(
                "table",
                "ensure does not apply to the built-in table kv, which always exists and has no columns or indexes"
            )
            : null;
}

[Described("The result of an ensure request: the table has the requested columns and indexes.", Name = "TableEnsured")]
internal sealed record TableEnsuredBody(
    [Described("The revision at which the table had the requested columns and indexes.")] long Revision,
    [Described("The changes that this request has made, or that a dry run would make.")]
        IReadOnlyList<SchemaChangeBody> Changes,
    [Described("The settings for which the table keeps its current value instead of the requested one.")]
        IReadOnlyList<string> Kept,
    IReadOnlyList<string> Warnings,
    [Described("The indexes that are not ready yet. Repeat the request until there is none.")]
        IReadOnlyList<string> Building
);

[Described("One schema change made by an ensure request.", Name = "SchemaChange")]
internal sealed record SchemaChangeBody(
    [Described(
        "table-created, table-protected, column-added, column-widened, quota-raised, index-created or index-rebuilt."
    )]
        string Kind,
    [Described("The table, column, quota or index.")] string Name
);
