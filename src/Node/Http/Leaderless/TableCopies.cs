using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary><c>/v1/tables/{table}/copies</c>: what each node has of a table without a leader; <c>POST</c> compares the copies, and has each get what it lacks.</summary>
internal static class TableCopies
{
    /// <summary>Shows what each node has.</summary>
    public static ValueTask GetAsync(Call call) =>
        ReadTable(call, out var table) is { } problem ? call.RefuseAsync(problem) : CopyTableRequests.SurveyAsync(call, table);

    public static ValueTask ShowAsync(Call call, Result.CopiesListed listed)
    {
        var (table, waiting, copies) = listed;
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("table", table);
            json.WriteStartArray("copies");
            foreach (var (node, state) in copies)
            {
                json.WriteStartObject();
                json.WriteString("node", node);
                json.WriteBoolean("answers", state is not null);
                if (state is not null)
                {
                    json.WriteNumber("rows", state.Rows);
                    json.WriteNumber("deleted", state.Deleted);
                    json.WriteBoolean("complete", state.IsComplete);
                    json.WriteString("hash", state.Hash.ToString("x16", CultureInfo.InvariantCulture));
                }

                json.WriteNumber("waiting", waiting.GetValueOrDefault(node));
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    /// <summary>Writes the member <c>copies</c> of a node's report, if there is a table without a leader.</summary>
    public static void WriteSummary(Utf8JsonWriter json, HttpServices api)
    {
        if (api.Leaderless is not { Tables.Leaderless.Count: > 0, Waiting: var waiting } node)
        {
            return;
        }

        json.WriteStartObject("copies");
        json.WriteNumber("incomplete", node.Incomplete);
        json.WriteNumber("compareEveryMs", api.Options.CompareEvery.TotalMilliseconds);
        json.WriteStartArray("peers");
        foreach (var (peer, age) in node.Compared)
        {
            json.WriteStartObject();
            json.WriteString("node", peer);
            json.WriteNumber("hints", waiting.GetValueOrDefault(peer));
            json.WriteNumber("comparedAgoMs", Math.Round(age.TotalMilliseconds));
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
    }

    /// <summary>Compares now.</summary>
    public static ValueTask PostAsync(Call call) => call.Query.TakeSwitch("accept-loss", out var acceptsLoss) is { } unclear ? call.RefuseAsync(unclear)
        : ReadTable(call, out var table) is { } problem ? call.RefuseAsync(problem)
        : CopyTableRequests.CompareAsync(call, table, acceptsLoss);

    public static ValueTask ShowAsync(Call call, Result.CopiesCompared compared)
    {
        var (table, results) = compared;
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        return call.EndJsonAsync(json =>
        {
            json.WriteString("table", table);
            json.WriteString("node", call.Api.Options.Node);
            json.WriteStartArray("compared");
            foreach (var (node, result) in results)
            {
                json.WriteStartObject();
                json.WriteString("node", node);
                json.WriteBoolean("whole", result is { IsWhole: true, IsOneWay: false });
                json.WriteNumber("rows", result.Rows);
                json.WriteNumber("fetched", result.Fetched);
                json.WriteNumber("sent", result.Sent);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });
    }

    private static Problem? ReadTable(Call call, out string table) => TablePath.Read(call, out table) ?? call.Query.RefuseRest();
}
