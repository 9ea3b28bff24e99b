using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Http.Conflicts;

/// <summary>
/// <c>GET /v1/conflicts?table=T</c>: lists rows with concurrent versions, and versions that lost, page by page. It
/// serves both shared tables and tables without a leader.
/// </summary>
internal static class ConflictList
{
    public const int MaxRows = 1000;

    public static ValueTask RespondAsync(Call call)
    {
        var name = call.Query.Take("table") ?? "";
        var limit = MaxRows;
        var prefixProblem = call.Query.TakeBound("prefix", out var prefix);
        var problem =
            call.Query.TakeBound("start", out var start)
            ?? prefixProblem
            ?? ReadLimit(call, ref limit)
            ?? call.Query.RejectUnknown("table", "prefix", "start", "limit")
            ?? (
                name.Length == 0
                    ? Problem.Malformed("table", "table is missing: specify the name of a shared or leaderless table")
                    : TableChecks.Check("table", name)
            );
        return problem is not null
            ? call.RejectAsync(problem)
            : ConflictRequests.ListAsync(call, name, prefix ?? [], start, limit);
    }

    private static Problem? ReadLimit(Call call, ref int limit)
    {
        if (call.Query.Take("limit") is not { } text)
        {
            return null;
        }

        if (Numbers.Read(text, min: 1, max: MaxRows) is not { } specified)
        {
            return Problem.Malformed("limit", $"limit must be an integer from 1 to {MaxRows}, not '{text}'");
        }

        limit = (int)specified;
        return null;
    }

    /// <summary>Writes a page. It may end earlier than it was read, because column defaults make rows longer.</summary>
    public static ValueTask WriteResponseAsync(Call call, Result.ConflictsListed page)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        var shape = new RowShape(page.Table.Definition);
        var count = 0;
        var length = 0L;
        while (count < page.Items.Count && length < ConflictRequests.MaxBytes)
        {
            length += VersionResponses.LengthOf(page.Items[count++], shape);
        }

        return LongResponse.EndAsync(call, Write, length);

        void Write(Utf8JsonWriter json)
        {
            // The next page starts at the first row that did not fit, or else where the read ended.
            var next = count < page.Items.Count ? page.Items[count].Key : page.Next;
            json.WriteStartArray("items");
            foreach (var row in page.Items.Take(count))
            {
                json.WriteStartObject();
                json.WriteString("key", row.Key);
                VersionResponses.Write(json, row, shape);
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteString("next", next is null ? null : Encoding.UTF8.GetString(next));
        }
    }

    /// <summary>Checks that the request stays within the rows that its token may read.</summary>
    /// <returns>
    /// The error; null if it does. Also null for a malformed query or one without a table, which is rejected later.
    /// </returns>
    public static Problem? CheckScope(Call call, Caller caller) =>
        QueryParameters.Read(call.Target.Query, out var query) is null && query.Take("table") is { } table
            ? RequestAccess.CheckRows(call, caller, table, KeyRange.Prefix(query.TakeBytes("prefix")))
            : null;
}
