using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/tables/{table}</c> and <c>HEAD</c>: what its rows are.</summary>
internal sealed class ReadTable(string table) : RowsRead
{
    /// <summary>Answers the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var problem = TablePath.Read(call, out var table);
        long? revision = null;
        problem ??= ReadRevision(in call.Query, out revision) ?? call.Query.RefuseRest("rev");
        return problem is not null
            ? call.RefuseAsync(problem)
            : Reads.AnswerAsync(call, new ReadTable(table) { Revision = revision });
    }

    /// <inheritdoc/>
    public override ValueTask ShowAsync(Call call, IRowReader view)
    {
        using (view)
        {
            if (CheckHistory(view) is { } compacted)
            {
                return call.RefuseAsync(compacted);
            }

            var revision = view.Position.Revision;
            var found = call.Api.Definitions.FindWhole(view, table, In(view));
            if (Refusals.OfIfMatch(call.Terms, found?.Revision ?? 0, revision) is { } refused)
            {
                return call.RefuseAsync(refused);
            }

            return found is null ? call.RefuseAsync(TableChecks.Absent(table) with { Revision = revision })
                : found.IsBuiltIn ? ShowBuiltInAsync(call, TableWriter.Item(found, SizeIn(view, table)), revision)
                : ShowAsync(call, found, revision);
        }
    }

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
