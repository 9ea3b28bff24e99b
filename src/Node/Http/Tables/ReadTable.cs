using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/tables/{table}</c> and <c>HEAD</c>: what its rows are.</summary>
internal static class ReadTable
{
    /// <summary>Answers the request.</summary>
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

    /// <summary>It says what the table holds, which changes without a definition: so it has no entity tag.</summary>
    private static ValueTask ShowBuiltInAsync(Call call, byte[] shown, long revision)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        call.Response.ContentType = "application/json";
        return call.EndAsync(shown);
    }
}
