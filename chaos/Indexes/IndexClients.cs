using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Indexes;

/// <summary>A client of <see cref="IndexedTable"/>.</summary>
internal abstract class IndexClient(ClientWorld world, Random chance) : Client(world, chance, Workload.Indexed)
{
    protected const string Rows = $"{IndexedTable.Path}/rows";

    protected static string Put(string key, string value) =>
        $$"""{"op":"put","table":"{{IndexedTable.Name}}","key":"{{key}}","value":{{value}}}""";

    /// <summary>Sends a write, and returns whether it was acknowledged.</summary>
    protected async Task<bool> ChangeAsync(string method, string target, string? body = null)
    {
        var (done, _) = await DoAsync(
            Ask(OperationKind.Change, $"{method} {target}") with
            {
                Value = body is { Length: > 300 } ? body[..300] : body,
            },
            method,
            target,
            body,
            static (answer, asked) =>
                answer.Status is 200 or 201 || (answer.Status == 404 && asked.Value is null)
                    ? asked with
                    {
                        Outcome = Outcome.Ok,
                        Revision = answer.Headers.ContainsKey("Raft-Revision") ? RevisionOf(answer) : null,
                    }
                    : null,
            ("Content-Type", method == "PATCH" ? "application/merge-patch+json" : "application/json")
        );
        return done.Outcome == Outcome.Ok;
    }

    protected Task<bool> TransactAsync(params IEnumerable<string> operations) =>
        ChangeAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', operations)}}]}""");
}

/// <summary>
/// Writes a few rows in every way. All writers act on one beat, and on every third they claim the same new address.
/// </summary>
internal sealed class IndexWriter(ClientWorld world, Random chance) : IndexClient(world, chance)
{
    private const int Keys = 12;

    private readonly long _beatMicroseconds = 300_000L * world.Rest;

    protected override int MostRest => 0;

    protected override async Task StepAsync(CancellationToken stop)
    {
        var now = Now;
        var beat = (now / _beatMicroseconds) + 1;
        await Until.PassedAsync(TimeSpan.FromMicroseconds((beat * _beatMicroseconds) - now), stop);
        var row = $"{Rows}/hot-{Chance.Next(Keys)}";
        await (
            Chance.Next(20) switch
            {
                _ when beat % 3 == 0 => ChangeAsync("PUT", row, Value($"\"claim-{beat}\"")),
                < 6 => ChangeAsync("PUT", row, Value(AnyEmail())),
                < 9 => ChangeAsync("PATCH", row, $$"""{"email":{{AnyEmail()}}}"""),
                < 12 => ChangeAsync("PATCH", row, $$"""{"age":{{Chance.Next(IndexedTable.Ages)}}}"""),
                < 14 => ChangeAsync("DELETE", row),
                < 15 => ChangeAsync("DELETE", $"{Rows}?prefix=hot-1"),
                _ => SwapAsync(),
            }
        );
    }

    /// <summary>Two rows share two addresses, so every second of these writes exchanges them.</summary>
    private Task<bool> SwapAsync()
    {
        var first = Chance.Next(2);
        return TransactAsync(Put($"pair-{first}", Value("\"left\"")), Put($"pair-{1 - first}", Value("\"right\"")));
    }

    private string AnyEmail() => Chance.Next(6) is > 0 and var number ? $"\"user-{number}\"" : "null";

    private string Value(string email) => $$"""{"email":{{email}},"age":{{Chance.Next(IndexedTable.Ages)}}}""";
}

/// <summary>Reads through an index, and then scans the table at the same revision, usually on another node.</summary>
internal sealed class IndexReader(ClientWorld world, Random chance) : IndexClient(world, chance)
{
    protected override int MostRest => 500;

    protected override async Task StepAsync(CancellationToken stop)
    {
        // No filter has eq, for which a node would use the index by itself.
        var age = Chance.Next(IndexedTable.Ages);
        var (index, filter) =
            Chance.Next(2) == 0
                ? (IndexedTable.Email, "where=email:ge:a")
                : (IndexedTable.Age, $"where=age:ge:{age}&where=age:lt:{age + 4}");
        var level = Chance.Next(2) == 0 ? Consistency.Local : Consistency.Linearizable;
        if (await ReadRowsAsync(index, filter, $"index={index}", level) is { Outcome: Outcome.Ok } read)
        {
            await ReadRowsAsync(IndexCheck.Scan, filter, $"rev={read.Revision}", Consistency.Linearizable);
        }
    }

    private Task<Operation> ReadRowsAsync(string way, string filter, string option, Consistency level) =>
        ListAtAsync(
            $"{Rows}?{filter}&{option}&limit=1000",
            Ask(OperationKind.List, way) with
            {
                Consistency = level,
                Filter = filter,
            }
        );
}

/// <summary>
/// Adds so many rows that a build takes several steps, builds an index again, and deletes the rows at once, which
/// leaves their entries to a sweep.
/// </summary>
internal sealed class IndexRebuilder(ClientWorld world, Random chance) : IndexClient(world, chance)
{
    private const int RowsInStep = 260;
    private const string Index = $"{IndexedTable.Path}/indexes/{IndexedTable.Age}";

    private int _step;

    /// <summary>The same on a slow machine, so that a short run has builds too.</summary>
    protected override int MostRest { get; } = 2000 / world.Rest;

    protected override async Task StepAsync(CancellationToken stop)
    {
        var isDone = await (
            _step switch
            {
                < 4 => TransactAsync(
                    Enumerable
                        .Range(_step * RowsInStep, RowsInStep)
                        .Select(static row => Put($"bulk-{row}", $$"""{"age":{{row % 200}}}"""))
                ),
                4 => RebuildAsync(),
                _ => ChangeAsync("DELETE", $"{Rows}?prefix=bulk-"),
            }
        );
        _step = isDone ? (_step + 1) % 6 : _step;
    }

    private async Task<bool> RebuildAsync() =>
        await ChangeAsync("DELETE", Index) && await ChangeAsync("PUT", Index, IndexedTable.AgeDefinition);
}
