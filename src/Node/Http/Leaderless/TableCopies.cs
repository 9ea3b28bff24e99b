using System.Globalization;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary><c>/v1/tables/{table}/copies</c>: what each node has of a table without a leader; <c>POST</c> compares the copies, and has each get what it lacks.</summary>
internal static class TableCopies
{
    /// <summary>Shows what each node has.</summary>
    public static async ValueTask GetAsync(Call call)
    {
        var (problem, table) = await FindAsync(call);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        var waiting = call.Api.Leaderless!.Waiting;
        var copies = await call.Api.Leaderless.Survey.AskAsync(table, call.Aborted);
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        await call.EndJsonAsync(json =>
        {
            json.WriteString("table", table.Name);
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
    public static void WriteSummary(Utf8JsonWriter json, Api api)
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
    public static ValueTask PostAsync(Call call) => call.Query.TakeSwitch("accept-loss", out var acceptsLoss) is { } problem
        ? call.RefuseAsync(problem)
        : CompareAsync(call, acceptsLoss);

    private static async ValueTask CompareAsync(Call call, bool acceptsLoss)
    {
        var (problem, table) = await FindAsync(call);
        if (problem is not null)
        {
            await call.RefuseAsync(problem);
            return;
        }

        var survey = call.Api.Leaderless!.Survey;
        var results = await (acceptsLoss ? survey.AcceptLossAsync(table, call.Aborted) : survey.CompareAsync(table, call.Aborted));
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        await call.EndJsonAsync(json =>
        {
            json.WriteString("table", table.Name);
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

    private static async ValueTask<(Problem? Problem, Table Table)> FindAsync(Call call)
    {
        if ((TablePath.Read(call, out var name) ?? call.Query.RefuseRest()) is { } wrong)
        {
            return (wrong, null!);
        }

        if (call.Api.Leaderless?.Tables.FindLeaderless(name) is null)
        {
            // It may have been made a moment ago.
            using var deadline = Deadline.Start(call.Terms.Wait, call.Api.Time);
            _ = await call.Api.Gate.ConfirmAsync(deadline.Token);
        }

        return (Find(call, name, "table", out var table), table);
    }

    private static Problem? Find(Call call, string name, string field, out Table table)
    {
        table = call.Api.Leaderless?.Tables.FindLeaderless(name)!;
        if (table is not null)
        {
            return null;
        }

        using var rows = call.Api.Store.Read();
        return call.Api.Definitions.Find(rows, name, rows.Position.Revision) is null
            ? TableChecks.Absent(name)
            : Problem.Malformed(field, $"{name} has a leader, whose log makes all copies the same: only tables without one have copies that can differ");
    }
}
