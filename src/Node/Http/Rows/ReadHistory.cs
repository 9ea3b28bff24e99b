using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http.Locks;

namespace RaftCluster.Node.Http;

/// <summary><c>GET /v1/tables/{table}/history/{key}</c> and <c>HEAD</c>: a row's versions, newest first.</summary>
internal static class ReadHistory
{
    /// <summary>The approximate size of an item without its value.</summary>
    private const int ItemBytes = 150;

    public static ValueTask RespondAsync(Call call)
    {
        byte[] key = [];
        long? revision = null;
        int? limit = null;
        var problem =
            TablePath.Read(call, out var table)
            ?? Routes.ReadKey(call, out key)
            ?? RowsRead.ReadRevision(in call.Query, out revision)
            ?? RangeParameters.ReadLimit(in call.Query, out limit)
            ?? call.Query.RejectUnknown("rev", "limit");
        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        // Each site has its own revisions, so this read never goes to the row's home.
        if (Coverage.AsksForAllWrites(call))
        {
            call.Covers = Coverage.Of(call, table, mayGoToHome: false);
        }

        return ReadPath.RunAsync(call, new RowHistory(table, key, limit ?? int.MaxValue) { Revision = revision });
    }

    public static ValueTask WriteResponseAsync(Call call, HistoryListed page)
    {
        call.SetHeaders(StatusCodes.Status200OK, page.Revision);
        call.Response.Headers.XContentTypeOptions = "nosniff";
        return LongResponse.EndAsync(
            call,
            Write,
            page.Items.Sum(static item => ItemBytes + (item.Row?.Value.Length ?? 0))
        );

        void Write(Utf8JsonWriter json)
        {
            json.WriteNumber("revision", page.At);
            json.WriteNumber("oldestRevision", page.OldestRevision);
            json.WriteStartArray("items");
            foreach (var item in page.Items)
            {
                WriteItem(json, item, page.IsJson);
            }

            json.WriteEndArray();
            if (page.Next is { } next)
            {
                json.WriteNumber("next", next);
            }
        }
    }

    private static void WriteItem(Utf8JsonWriter json, HistoryItem item, bool isJson)
    {
        json.WriteStartObject();
        json.WriteNumber("revision", item.Revision);
        if (item.Time is { } time)
        {
            json.WriteString("at", Instant.Format(time));
        }

        json.WriteString(
            "op",
            item.Row switch
            {
                null => "delete",
                { Version: 1 } => "insert",
                _ => "update",
            }
        );
        if (item.HasExpired)
        {
            json.WriteBoolean("expired", value: true);
        }

        if (item.Row is { } row)
        {
            json.WriteNumber("version", row.Version);
            ItemWriter.WriteValue(json, row.Value.Span, isJson);
            json.WriteString("contentType", row.ContentType);
            if (row.Lease > 0)
            {
                ExactJson.WriteId(json, "lease", row.Lease);
            }
        }

        json.WriteEndObject();
    }
}
