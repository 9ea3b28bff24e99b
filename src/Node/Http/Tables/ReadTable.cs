using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/tables/{table}</c> and <c>HEAD</c>: returns a table's definition.</summary>
internal static class ReadTable
{
    /// <summary>Handles the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        long? revision = null;
        problem ??= RowsRead.ReadRevision(in call.Query, out revision) ?? call.Query.RefuseRest("rev");
        return problem is not null
            ? call.RefuseAsync(problem)
            : ReadPath.RunAsync(call, new TableLookup(table) { Revision = revision });
    }

    public static ValueTask ShowAsync(Call call, Result.TableFound found) => found.Table.IsBuiltIn
        ? ShowBuiltInAsync(call, TableWriter.Item(found.Table, found.Size), found.Revision)
        : ShowAsync(call, found.Table, found.Revision);

    private static ValueTask ShowAsync(Call call, Table found, long revision)
    {
        if (Conditional.SetHeaders(call, found.Revision, found.Version, revision))
        {
            return default;
        }

        call.Response.ContentType = "application/json";
        return call.EndAsync(TableWriter.One(found));
    }

    /// <summary>
    /// A built-in table's response includes its size, which changes without a new definition. So it has no entity tag.
    /// </summary>
    private static ValueTask ShowBuiltInAsync(Call call, byte[] shown, long revision)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        call.Response.ContentType = "application/json";
        return call.EndAsync(shown);
    }
}
