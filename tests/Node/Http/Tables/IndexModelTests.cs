using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Http.IndexedTable;

namespace RaftCluster.Tests.Node.Http;

/// <summary>After random writes of every kind, each query through an index returns what a scan does.</summary>
public sealed class IndexModelTests
{
    private const string Added = """,{"name":"d","type":"number","default":2}""";

    private static readonly string _long = new('x', 256);

    private static readonly string[] _numbers =
    [
        .. "null 0 -0.0 1 1.0 10e-1 2 -1 -1.5 -15e-1 -10 0.1 0.11 10".Split(),
        .. "9007199254740992 9007199254740993 1e30 -1e-30".Split(),
    ];

    private static readonly Dictionary<string, string[]> _values = new()
    {
        // At most one value has each long beginning, because values that share one are in no order.
        ["s"] =
        [
            "null",
            "\"\"",
            "\"a\"",
            "\"\\u0061\"",
            "\"a\\u0000\"",
            "\"ab\"",
            "\"\uffee\"",
            "\"😀\"",
            $"\"{_long}\"",
            $"\"{_long}y\"",
        ],
        ["n"] = _numbers,
        ["b"] = ["null", "true", "false"],
        ["u"] = ["null", .. Enumerable.Range(0, 25).Select(at => $"\"{at}\"")],
        ["d"] = _numbers[1..],
    };

    private static readonly string[][] _indexes =
    [
        ["s", "n"],
        ["n"],
        ["b", "d", "s"],
        ["u"],
        ["d"],
    ];
    private static readonly string[] _operators = ["eq", "ne", "lt", "le", "gt", "ge", "in", "prefix"];

    [Theory, InlineData(1), InlineData(2), InlineData(3)]
    public async Task Every_query_through_an_index_equals_a_scan(int seed)
    {
        var random = new Random(seed);
        using var files = new TemporaryFolder();
        await using var node = await StartAsync(""",{"name":"d","type":"string","nullable":true}""");
        await using var builder = new IndexBuilder(node.Services);

        // Some rows have a value of the dropped column d, and some none. All show the new column's default.
        await node.FillAsync("k1", 5, _ => """{"d":"old"}""");
        await node.DefineAsync();
        await node.FillAsync("k2", 5, _ => "{}");
        Assert.Equal(200, (await node.DefineAsync(Added)).Status);
        foreach (var columns in _indexes)
        {
            await node.IndexAsync(string.Concat(columns), unique: columns is ["u"], columns);
        }

        var copied = node.Store.Checkpoint(files.Sub("restored"));
        List<long> revisions = [node.Store.Applied.Revision];
        for (var step = 0; step < 150; step++)
        {
            await WriteAsync(node, random);
            if (random.Next(8) == 0)
            {
                await builder.StepAsync(TestContext.Current.CancellationToken);
            }

            if (step == 50)
            {
                await node.IndexAsync("dropped", unique: false, "n");
                await node.SendAsync("DELETE", "/v1/tables/t/indexes/dropped");
            }

            revisions.Add(node.Store.Applied.Revision);
            await CompareAsync(node, random, random.Next(4) == 0 ? Pick(random, revisions) : revisions[^1]);
        }

        // The node goes on with the rows of a restore from an increment, and then with those of a snapshot.
        await BackupFiles.IncrementAsync(node.Store, copied.Revision, files.Sub("increment"));
        var restored = BackupFiles.Replay(files.Sub("increment"), files.Sub("restored"));
        Assert.Equal(node.Store.Applied.StateHash, restored.StateHash);
        await ContinueOnAsync(node, files.Sub("restored"), random);
        node.Store.Checkpoint(files.Sub("snapshot"));
        await ContinueOnAsync(node, files.Sub("snapshot"), random);
    }

    private static async Task ContinueOnAsync(TestNode node, string folder, Random random)
    {
        node.Consensus.SwitchTo(folder);
        for (var step = 0; step < 15; step++)
        {
            await WriteAsync(node, random);
            await CompareAsync(node, random, node.Store.Applied.Revision);
        }

        await node.FinishAsync();
        foreach (var columns in _indexes)
        {
            await node.AssertVerifiedAsync(string.Concat(columns));
        }
    }

    private static T Pick<T>(Random random, IReadOnlyList<T> items) => items[random.Next(items.Count)];

    private static string Key(Random random) => $"k{random.Next(1, 4)}000{random.Next(10)}";

    private static string Value(Random random)
    {
        var members = _values
            .Where(_ => random.Next(4) > 0)
            .Select(column => $"\"{column.Key}\":{Pick(random, column.Value)}");
        return $"{{{string.Join(',', members)}}}";
    }

    private static string Change(Random random) =>
        random.Next(8) switch
        {
            0 => $$"""{"op":"delete","table":"t","key":"{{Key(random)}}"}""",
            1 => $$"""{"op":"patch","table":"t","key":"{{Key(random)}}","value":{{Value(random)}}}""",
            2 => $$"""{"op":"add","table":"t","key":"{{Key(random)}}","column":"d","by":1}""",
            _ => PutOf(Key(random), Value(random)),
        };

    private static async Task WriteAsync(TestNode node, Random random)
    {
        var changes = Enumerable.Range(0, random.Next(1, 6)).Select(_ => Change(random)).ToList();
        var prefix = $"k{random.Next(1, 4)}";
        switch (random.Next(20))
        {
            case 0:
                await node.SendAsync("DELETE", $"/v1/tables/t/rows?prefix={prefix}");
                break;
            case 1:
                // What a delete of many rows becomes.
                var range = KeyRange.Prefix(Entries.Bytes(prefix));
                node.Consensus.Apply(EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), "t", range, default)));
                break;
            case 2:
                var lease = (await node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id");
                await node.RowAsync($"{Key(random)}?lease={lease}", Value(random));
                await node.SendAsync("DELETE", $"/v1/leases/{lease}");
                break;
            case 3:
                var row = $$"""{"table":"t","key":"{{Key(random)}}","value":{{Value(random)}}}""";
                await node.SendAsync("POST", "/v1/uploads", $$"""{"writes":[{"id":"w","rows":[{{row}}]}]}""");
                break;
            case < 10:
                await node.SendAsync("POST", "/v1/batch", $$"""{"items":[{{string.Join(',', changes)}}]}""");
                break;
            default:
                var answer = await node.TransactAsync(changes);
                Assert.True(answer.Status is 200 or 404 or 409, answer.Text);
                break;
        }
    }

    private static async Task CompareAsync(TestNode node, Random random, long revision)
    {
        var all = (await node.GetAsync($"/v1/tables/t/rows?rev={revision}")).Json.GetProperty("items").EnumerateArray();
        var rows = all.Select(item => (Key: item.GetProperty("key").GetString()!, Value: item.GetProperty("value")))
            .ToList();
        Assert.Distinct(rows.Select(row => row.Value.GetProperty("u").GetString()).OfType<string>());

        var columns = Pick(random, _indexes);
        var equal = random.Next(columns.Length + 1);
        var like = rows.Count > 0 && random.Next(4) > 0 ? Pick(random, rows).Value : default(JsonElement?);
        var filters = columns[..equal]
            .Select(column =>
                FilterOn(
                    random,
                    column,
                    random.Next(3) == 0 ? Comparison.In : Comparison.Equal,
                    like?.GetProperty(column).GetRawText()
                )
            )
            .ToList();
        for (var more = random.Next(3); more > 0; more--)
        {
            var column =
                equal < columns.Length && random.Next(4) > 0 ? columns[equal] : Pick(random, [.. _values.Keys]);
            var last = column is "s" or "u" ? Comparison.Prefix : Comparison.In;
            filters.Add(FilterOn(random, column, (Comparison)random.Next(1, (int)last + 1), value: null));
        }

        var prefix = random.Next(4) == 0 ? $"k{random.Next(1, 4)}" : "";
        var matches = rows.FindAll(row =>
            row.Key.StartsWith(prefix, StringComparison.Ordinal)
            && filters.All(filter =>
                JsonValues.Holds(row.Value.GetProperty(filter.column), filter.op, JsonElement.Parse(filter.value))
            )
        );
        var query =
            $"/v1/tables/t/rows?rev={revision}{(prefix.Length > 0 ? $"&prefix={prefix}" : "")}"
            + string.Concat(
                filters.Select(filter =>
                    $"&where={filter.column}:{_operators[(int)filter.op - 1]}:{Uri.EscapeDataString(filter.value)}"
                )
            );
        var ordered = matches.OrderBy(
            row => row.Value,
            Comparer<JsonElement>.Create((left, right) => Compare(columns, left, right))
        );

        await AssertListsAsync(node, random, query, [.. matches.Select(row => row.Key)]);
        await AssertListsAsync(
            node,
            random,
            $"{query}&index={string.Concat(columns)}",
            [.. ordered.Select(row => row.Key)]
        );
    }

    private static (string column, Comparison op, string value) FilterOn(
        Random random,
        string column,
        Comparison op,
        string? value
    )
    {
        value ??= Pick(random, _values[column]);
        var others = Enumerable.Range(0, random.Next(4)).Select(_ => Pick(random, _values[column]));
        return op switch
        {
            Comparison.In => (column, op, $"[{string.Join(',', others.Append(value))}]"),
            Comparison.Prefix when value == "null" => (column, op, "\"\""),
            _ => (column, op, value),
        };
    }

    private static int Compare(string[] columns, JsonElement left, JsonElement right) =>
        columns
            .Select(column => (left.GetProperty(column), right.GetProperty(column)))
            .Select(pair =>
                pair switch
                {
                    var (one, other) when JsonValues.Holds(one, Comparison.Equal, other) => 0,
                    ({ ValueKind: JsonValueKind.Null }, _) => -1,
                    var (one, other) => JsonValues.Holds(one, Comparison.Less, other) ? -1 : 1,
                }
            )
            .FirstOrDefault(order => order != 0);

    private static async Task AssertListsAsync(TestNode node, Random random, string query, List<string> expected)
    {
        var count = await node.GetAsync($"{query}&count=true");
        Assert.True(count.Text.EndsWith($":{expected.Count}}}", StringComparison.Ordinal), $"{query}: {count.Text}");
        if (random.Next(2) == 0)
        {
            query += "&order=desc";
            expected.Reverse();
        }

        query += $"&keys={(random.Next(2) == 0 ? "true" : "false")}&limit={random.Next(2, 20)}";
        var asLines = random.Next(2) == 0;
        List<string> found = [];
        for (var after = ""; after is not null; )
        {
            var target = after.Length > 0 ? $"{query}&after={after}" : query;
            var page = await node.GetAsync(target, asLines ? ["Accept: application/x-ndjson"] : []);
            var lines = page.Text.Split('\n', StringSplitOptions.RemoveEmptyEntries);
            found.AddRange(
                asLines ? lines.Select(line => JsonElement.Parse(line).GetProperty("key").GetString()!) : page.Keys()
            );
            after = asLines ? page["Raft-Next"] : page.Json.GetProperty("next").GetString();
        }

        Assert.True(
            expected.SequenceEqual(found),
            $"{query}: {string.Join(' ', found)}, not {string.Join(' ', expected)}"
        );
    }
}
