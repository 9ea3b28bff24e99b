using System.Security.Cryptography;
using System.Text.Json;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Drills;

/// <summary>
/// Writes rows to every kind of table, and knows what the cluster must have. Each row is <c>{"n":…}</c>, with a number
/// that no other write has. The tables of this class must have no other rows, apart from <c>kv</c> outside its prefix.
/// </summary>
internal sealed class Ledger(Drill drill)
{
    public const string Leaderless = "carts";

    public const string Sharded = "trolleys";

    /// <summary>The prefix of all its keys.</summary>
    public const string Prefix = "drill-";

    /// <summary>The usual size of the large rows.</summary>
    public const int RowBytes = 6_000;

    private const int Absent = 0;

    private static readonly Dictionary<string, string> _definitions = new()
    {
        ["orders"] =
            """{"columns":[{"name":"n","type":"number"}],"indexes":[{"name":"n","columns":["n"],"unique":true}]}""",
        [Leaderless] = """{"leaderless":{}}""",
        [Sharded] = """{"leaderless":{"n":3,"partitions":8}}""",
    };

    private readonly Lock _gate = new();
    private readonly List<Change> _changes = [];
    private int _numbers;

    public static IReadOnlyList<string> WithLeader { get; } = ["kv", "orders"];

    public static IReadOnlyList<string> WithoutLeader { get; } = [Leaderless, Sharded];

    public static IReadOnlyList<string> Tables { get; } = [.. WithLeader, .. WithoutLeader];

    /// <summary>Creates the tables, with enough data in the sharded one that its moves take seconds.</summary>
    public async Task CreateAsync()
    {
        foreach (var (table, definition) in _definitions)
        {
            _ = await drill.Api.RequireAsync("POST", $"/v1/tables/{table}/ensure", definition);
        }

        await WeighAsync(RowBytes);
        await WriteAsync();
    }

    /// <summary>Writes the 16 large rows of the sharded table, whose size decides how long a move takes.</summary>
    public Task WeighAsync(int rowBytes) =>
        Task.WhenAll(Enumerable.Range(0, 16).Select(at => PutAsync(Sharded, $"{Prefix}large{at}", rowBytes)));

    /// <summary>Inserts, updates and deletes rows in some tables, by default all, until that is acknowledged.</summary>
    public Task WriteAsync(params IReadOnlyList<string> tables) =>
        Task.WhenAll(
            OrAll(tables)
                .Select(async table =>
                {
                    var round = Interlocked.Increment(ref _numbers);
                    var earlier = Expected(table)
                        .FirstOrDefault(row =>
                            row.Key.EndsWith("-b", StringComparison.Ordinal) && !row.Value.Contains(Absent)
                        );
                    await Task.WhenAll(
                        PutAsync(table, $"{Prefix}{round}-a"),
                        PutAsync(table, $"{Prefix}{round}-b"),
                        PutAsync(table, $"{Prefix}updated"),
                        earlier.Key is null ? Task.CompletedTask : DeleteAsync(table, earlier.Key)
                    );
                })
        );

    /// <summary>Keeps inserting rows during some steps. A write that fails may take effect or not.</summary>
    public async Task WriteDuringAsync(Func<Task> steps)
    {
        using var end = new CancellationTokenSource();
        var writing = WriteUntilAsync(end.Token);
        try
        {
            await steps();
        }
        finally
        {
            await end.CancelAsync();
            await writing;
        }
    }

    /// <summary>Returns the present point in the history of the writes.</summary>
    public int Mark()
    {
        lock (_gate)
        {
            return _changes.Count;
        }
    }

    /// <summary>Notes that some tables, by default all, must now be exactly as they were at a mark.</summary>
    public void GoBackTo(int mark, params IReadOnlyList<string> tables) => Revise(mark, tables, isExact: true);

    /// <summary>Notes that any write since a mark may be lost in some tables, by default all.</summary>
    public void MayHaveLostSince(int mark, params IReadOnlyList<string> tables) => Revise(mark, tables, isExact: false);

    /// <summary>Notes that a command has deleted all rows of some tables, by default all.</summary>
    public void Emptied(params IReadOnlyList<string> tables) => GoBackTo(0, tables);

    /// <summary>Reads some tables, by default all, through a node, and fails at the first wrong row.</summary>
    public Task CheckAsync(Host through, params IReadOnlyList<string> tables) =>
        Task.WhenAll(
            OrAll(tables)
                .Select(table =>
                    drill.UntilAsync(
                        $"{through} lists {table}",
                        async () =>
                        {
                            var list = await ListAsync(through, table, "");
                            return list.IsOk && Difference(table, list) is { } wrong
                                ? throw new DrillException($"through {through}, {wrong}")
                                : list.Problem;
                        }
                    )
                )
        );

    /// <summary>Waits until a node's own replicas of the tables with a leader have all rows.</summary>
    public Task CheckReplicaAsync(Host host) =>
        Task.WhenAll(
            WithLeader.Select(table =>
                drill.UntilAsync(
                    $"{host} has the rows of {table}",
                    async () =>
                        await ListAsync(host, table, "&consistency=local") is var list && list.IsOk
                            ? Difference(table, list)
                            : list.Problem
                )
            )
        );

    private static IReadOnlyList<string> OrAll(IReadOnlyList<string> tables) => tables.Count > 0 ? tables : Tables;

    private static string PathOf(string table, string key) =>
        table == "kv" ? $"/v1/kv/{key}" : $"/v1/tables/{table}/rows/{key}";

    private Task<Reply> ListAsync(Host host, string table, string query) =>
        drill.Api.GetAsync(
            host,
            $"/v1/tables/{table}/rows?limit=1000{(table == "kv" ? $"&prefix={Prefix}" : "")}{query}"
        );

    private async Task PutAsync(string table, string key, int bytes = 0)
    {
        var number = Interlocked.Increment(ref _numbers);
        var filler =
            bytes == 0
                ? ""
                : $",\"filler\":\"{Convert.ToBase64String(RandomNumberGenerator.GetBytes(bytes * 3 / 4))}\"";
        _ = await drill.Api.RequireAsync("PUT", PathOf(table, key), $$"""{"n":{{number}}{{filler}}}""");
        Add(new(table, key, [number]));
    }

    private async Task DeleteAsync(string table, string key)
    {
        await drill.UntilAsync(
            $"{key} is deleted from {table}",
            async () =>
                await drill.Api.SendAsync(drill.AnyVoter, "DELETE", PathOf(table, key)) is { Status: not 404 } reply
                    ? reply.Problem
                    : null
        );
        Add(new(table, key, [Absent]));
    }

    private async Task WriteUntilAsync(CancellationToken end)
    {
        for (var turn = 0; !end.IsCancellationRequested; turn++)
        {
            var (table, number) = (Tables[turn % Tables.Count], Interlocked.Increment(ref _numbers));
            var key = $"{Prefix}{number}";
            var reply = await drill.Api.SendAsync(drill.AnyVoter, "PUT", PathOf(table, key), $$"""{"n":{{number}}}""");
            Add(new(table, key, reply.IsOk ? [number] : [number, Absent]));
            await Until.PassedAsync(TimeSpan.FromMilliseconds(250), end);
        }
    }

    private void Add(Change change)
    {
        lock (_gate)
        {
            _changes.Add(change);
        }
    }

    private void Revise(int mark, IReadOnlyList<string> tables, bool isExact)
    {
        lock (_gate)
        {
            foreach (var table in OrAll(tables))
            {
                var then = Expected(table, mark);
                var later = _changes.Skip(mark).Where(change => change.Table == table).ToLookup(change => change.Key);
                foreach (var row in later)
                {
                    var old = then.GetValueOrDefault(row.Key, [Absent]);
                    Add(new(table, row.Key, isExact ? old : [.. old.Union(row.SelectMany(change => change.Numbers))]));
                }
            }
        }
    }

    private Dictionary<string, int[]> Expected(string table, int mark = int.MaxValue)
    {
        lock (_gate)
        {
            return _changes
                .Take(mark)
                .Where(change => change.Table == table)
                .GroupBy(change => change.Key)
                .ToDictionary(row => row.Key, row => row.Last().Numbers);
        }
    }

    private string? Difference(string table, Reply list)
    {
        var found = list
            .Json.GetProperty("items")
            .EnumerateArray()
            .ToDictionary(row => row.GetProperty("key").GetString()!, row => NumberOf(row.GetProperty("value")));
        var expected = Expected(table);
        var wrong = (
            from key in expected.Keys.Union(found.Keys)
            let numbers = expected.GetValueOrDefault(key, [Absent])
            where !numbers.Contains(found.GetValueOrDefault(key))
            select $"{key} is {Text(found.GetValueOrDefault(key))}, not {string.Join(" or ", numbers.Select(Text))}"
        ).ToList();
        return wrong.Count == 0
            ? null
            : $"{wrong.Count} of {expected.Count} rows of {table} are wrong: {string.Join("; ", wrong.Take(3))}";

        static string Text(int number) => number == Absent ? "absent" : $"{number}";

        static int NumberOf(JsonElement value) =>
            (value.ValueKind == JsonValueKind.String ? JsonElement.Parse(value.GetString()!) : value)
                .GetProperty("n")
                .GetInt32();
    }

    /// <summary>From this change on, the row must have one of these numbers.</summary>
    private sealed record Change(string Table, string Key, int[] Numbers);
}
