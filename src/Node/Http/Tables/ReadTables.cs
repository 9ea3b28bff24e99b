using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/tables</c> and <c>HEAD</c>: all tables, the built-in one first.</summary>
internal static class ReadTables
{
    public static ValueTask RespondAsync(Call call)
    {
        DateTimeOffset? at = null;
        var problem =
            RowsRead.ReadRevision(in call.Query, out var revision)
            ?? ReadTime(in call.Query, revision, out at)
            ?? call.Query.RejectUnknown("rev", "at");
        return problem is not null
            ? call.RejectAsync(problem)
            : ReadPath.RunAsync(call, new TableListing { Revision = revision, At = at });
    }

    private static Problem? ReadTime(in QueryParameters query, long? revision, out DateTimeOffset? at)
    {
        at = null;
        if (query.Take("at") is not { } text)
        {
            return null;
        }

        if (!Measures.TryReadMoment(text, out var time))
        {
            return Problem.Malformed("at", $"the parameter 'at' must be {Measures.MomentForm}");
        }

        at = time;
        return revision is null ? null : Problem.Malformed("at", "the parameters 'at' and 'rev' can't be combined");
    }

    public static ValueTask WriteResponseAsync(Call call, Result.TablesListed tables)
    {
        call.SetHeaders(StatusCodes.Status200OK, tables.Revision);
        // The last argument estimates the response's length, to reserve memory. Table.Bytes is more than the length of
        // the definition's text, and so also covers the numbers that are written with it.
        return LongResponse.EndAsync(call, Write, tables.Items.Sum(static item => item.Table.Bytes));

        void Write(Utf8JsonWriter json)
        {
            // The revision at which the tables were read. It may be older than the one in the headers.
            json.WriteNumber("revision", tables.At);
            json.WriteStartArray("items");
            foreach (var (table, size) in tables.Items)
            {
                TableWriter.WriteItem(json, table, size);
            }

            json.WriteEndArray();
        }
    }
}
