using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/tables/{table}</c> and <c>HEAD</c>: returns a table's definition.</summary>
internal static class ReadTable
{
    public static ValueTask RespondAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        long? revision = null;
        // ?rev=N reads the definition as of that revision. Any other parameter is rejected.
        problem ??= RowsRead.ReadRevision(in call.Query, out revision) ?? call.Query.RejectUnknown("rev");
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new TableLookup(table) { Revision = revision });
    }

    public static ValueTask WriteResponseAsync(Call call, Result.TableFound found) =>
        found.Table.IsBuiltIn
            ? WriteBuiltInAsync(call, TableWriter.Item(found.Table, found.Size), found.Revision)
            : WriteResponseAsync(call, found.Table, found.Revision);

    private static ValueTask WriteResponseAsync(Call call, Table found, long revision)
    {
        var isNotModified = Conditional.SetHeaders(call, changedAt: found.Revision, found.Version, revision);
        if (isNotModified)
        {
            // The client's entity tag is current, so the response is a 304 without a body.
            return default;
        }

        call.Response.ContentType = "application/json";
        return call.EndAsync(TableWriter.One(found));
    }

    /// <summary>
    /// A built-in table's response includes its size, which changes without a new definition. So it has no entity tag.
    /// </summary>
    private static ValueTask WriteBuiltInAsync(Call call, byte[] body, long revision)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        call.Response.ContentType = "application/json";
        return call.EndAsync(body);
    }
}
