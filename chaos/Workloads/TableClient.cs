using System.Globalization;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Workloads;

/// <summary>
/// A client of a table with typed columns. A few clients share a row, and each is the only writer of one column. So
/// each column can be checked independently, and a patch that overwrites another column is detected.
/// </summary>
/// <param name="world">What all clients share.</param>
/// <param name="chance">The source of its random choices.</param>
/// <param name="rows">The row that is shared now.</param>
/// <param name="column">The column that is its own.</param>
internal sealed class TableClient(ClientWorld world, Random chance, RotatingKey rows, string column)
    : Client(world, chance, Workload.Table)
{
    /// <summary>The columns that are patched; each is 0 in a new row.</summary>
    public static readonly IReadOnlyList<string> Columns = ["a", "b", "c"];

    private const string Path = "/v1/tables/chaos";

    private const string Definition = """
        {"columns":[{"name":"a","type":"number","default":0},{"name":"b","type":"number","default":0},{"name":"c","type":"number","default":0},
        {"name":"place","type":"string"},{"name":"since","type":"string","default":"now"}]}
        """;

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(30);

    private int _number;

    /// <summary>Defines the table.</summary>
    /// <exception cref="HarnessException">No node accepted the definition, although no fault is active yet.</exception>
    public static async Task DefineAsync(ClientWorld world)
    {
        if (!await DefineAsync(world, Path, Definition))
        {
            throw new HarnessException("the node knows no tables with typed columns");
        }
    }

    /// <summary>Defines a table.</summary>
    /// <returns>Whether the program knows such tables: an older one may not.</returns>
    /// <exception cref="HarnessException">No node accepted the definition, although no fault is active yet.</exception>
    public static async Task<bool> DefineAsync(ClientWorld world, string path, string definition)
    {
        using var connection = new HttpConnection(world.Nodes[0].Http, _timeLimit);
        var answer = await connection.SendAsync(
            "PUT",
            path,
            definition,
            ("Content-Type", "application/json"),
            ("Raft-Wait", "20s")
        );
        if (answer.Status is not (200 or 201 or 400))
        {
            throw new HarnessException(
                $"the table could not be defined before anything was broken: {answer.Status} {answer.Text}"
            );
        }

        return answer.Status != 400;
    }

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var current = rows.Key;
        var row = current.Replace('/', '-');
        var done = Chance.Next(100) switch
        {
            < 50 => await PatchAsync(row),
            < 85 => await ReadRowAsync(row),
            < 97 => await FilterAsync(),
            _ => await PutAsync(Ask(OperationKind.Patch, row) with { Value = $$"""{"{{column}}":"no number"}""" }),
        };
        rows.Count(current, done.IsOpen);
    }

    private async Task<Operation> PatchAsync(string row)
    {
        var value = string.Create(CultureInfo.InvariantCulture, $"{++_number}.{Chance.Next(10)}0");
        var patched = await PutAsync(Ask(OperationKind.Patch, row) with { Value = $$"""{"{{column}}":{{value}}}""" });
        return patched.Error?.StartsWith("404 ", StringComparison.Ordinal) == true
            ? await PutAsync(Ask(OperationKind.Insert, row) with { Value = $$"""{"place":"{{row}}"}""" })
            : patched;
    }

    private async Task<Operation> PutAsync(Operation asked)
    {
        var isInsert = asked.Kind == OperationKind.Insert;
        var (done, _) = await DoAsync(
            asked,
            isInsert ? "PUT" : "PATCH",
            $"{Path}/rows/{asked.Key}",
            asked.Value,
            (answer, question) =>
                answer.Status is 200 or 201
                    ? question with
                    {
                        Outcome = Outcome.Ok,
                        Revision = NumberOf(answer, "revision"),
                    }
                    : null,
            isInsert
                ? [("Content-Type", "application/json"), ("If-None-Match", "*")]
                : [("Content-Type", "application/merge-patch+json")]
        );
        return done;
    }

    private async Task<Operation> ReadRowAsync(string row)
    {
        var consistency = Chance.Next(4) == 0 ? Consistency.Local : Consistency.Linearizable;
        var (done, _) = await ReadAtAsync($"{Path}/rows/{row}", row, consistency);
        return done;
    }

    private Task<Operation> FilterAsync()
    {
        var (named, least) = (Columns[Chance.Next(Columns.Count)], Chance.Next(_number + 2));
        var filter = string.Create(CultureInfo.InvariantCulture, $"{named}:ge:{least}");
        return ListAtAsync(
            $"{Path}/rows?where={filter}&limit=1000",
            Ask(OperationKind.List, "table/") with
            {
                Consistency = Consistency.Linearizable,
                Filter = filter,
            }
        );
    }
}
