using System.Text.Json;
using static RaftCluster.Tests.Node.Http.IndexedTable;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Random queries return what SQLite returns, across pages and with writes between the pages.</summary>
public sealed class QueryModelTests
{
    private const string Rows = "/v1/tables/t/rows";
    private const string MoreColumns = """
        ,{"name":"x","type":"any","nullable":true},{"name":"tags","type":"array","nullable":true}
        """;

    // An index does not order the values that share this beginning, but a sort must.
    private static readonly string _long = new('x', 256);

    private static readonly string[] _texts =
    [
        .. ((string[])["", "1", "a", "\\u0061", "ab", "a\\\"b", "it's", "null", "B", "\uffee", "😀", "x"]).Select(
            Quoted
        ),
        .. ((string[])["", "a", "b", "c", "ca"]).Select(end => Quoted(_long + end)),
    ];

    private static readonly string[] _numbers =
        "0 -0.0 1 1.0 10e-1 2 -1 -1.5 -10 0.1 0.11 10 9007199254740992 9007199254740993 1e30 -1e-30".Split();

    private static readonly string[] _folders = ["a/", "b/", "é/"];
    private static readonly string[] _keys = [.. Enumerable.Range(0, 120).Select(at => $"{_folders[at % 3]}{at}")];
    private static readonly string[] _scalars = ["null", "true", "false", .. _numbers[..8], .. _texts[..8]];
    private static readonly string[] _columns = ["s", "n", "b", "u", "x", "tags"];
    private static readonly string[] _fields = ["s", "s", "n", "n", "b", "u", "x", "x.y"];
    private static readonly string[] _comparisons = ["eq", "eq", "eq", "ne", "lt", "le", "gt", "ge", "in", "in"];
    private static readonly string[] _prefixes = [.. _texts, Quoted("a/"), Quoted("b/1")];

    private static readonly string[][] _indexes =
    [
        ["s"],
        ["n"],
        ["u"],
        ["b", "n"],
        ["n", "s"],
    ];

    [Theory]
    [InlineData(1, "indexed")]
    [InlineData(2, "indexed")]
    [InlineData(3, "indexed")]
    [InlineData(1, "plain")]
    [InlineData(1, "free")]
    public async Task Random_queries_return_what_sqlite_returns(int seed, string kind)
    {
        await using var node = await TestNode.LeaderAsync();
        using var sqlite = new SqliteRows();
        var defined = await (
            kind == "free" ? node.SendAsync("PUT", "/v1/tables/t", "{}") : node.DefineAsync(MoreColumns)
        );
        Assert.True(defined.Status == 201, defined.Text);
        foreach (var columns in _indexes.Where(_ => kind == "indexed"))
        {
            Assert.Equal(201, (await node.IndexAsync(string.Concat(columns), columns is ["u"], columns)).Status);
        }

        var model = new Model(node, sqlite, new Random(seed), IsFree: kind == "free", HasIndexes: kind == "indexed");
        await model.PutAsync(_keys);
        var rows = 0;
        for (var step = 0; step < 100; step++)
        {
            rows += await model.CompareAsync();
        }

        // Queries that all find nothing would agree too.
        Assert.True(rows > 500, $"only {rows} rows were compared");
    }

    private static string Quoted(string text) => $"\"{text}\"";

    private sealed record Model(TestNode Node, SqliteRows Sqlite, Random Random, bool IsFree, bool HasIndexes)
    {
        public async Task PutAsync(IEnumerable<string> keys)
        {
            List<string> puts = [];
            foreach (var key in keys)
            {
                var all = _columns.Select(column => (Name: column, Json: ValueOf(column, key))).ToList();
                var given = all.FindAll(member => member.Json != "null" || OneIn(2));

                // A table with columns shows null for those that a write omits.
                puts.Add(PutOf(key, ObjectOf(given)));
                Sqlite.Put(key, ObjectOf(IsFree ? given : all));
            }

            var written = await Node.TransactAsync(puts);
            Assert.True(written.Status == 200, written.Text);

            static string ObjectOf(List<(string Name, string Json)> members) =>
                $"{{{string.Join(',', members.Select(static member => $"\"{member.Name}\":{member.Json}"))}}}";
        }

        /// <summary>Compares one query, and returns the number of its rows.</summary>
        public async Task<int> CompareAsync()
        {
            List<string> parameters = [];
            var where = AddSelection(parameters);
            var order = AddOrder(parameters);
            string[] columns = OneIn(3) ? [Pick(_columns), Pick(_columns)] : [];
            if (columns.Length > 0)
            {
                parameters.Add($"columns={string.Join(',', columns)}");
            }

            var query = string.Join('&', parameters);
            var expected = Sqlite.Query(
                $"SELECT id, {SqliteRows.Select(columns)} FROM t WHERE {where} ORDER BY {order}"
            );
            var counted = await Node.GetAsync($"{Rows}?{query}&count=true");
            Assert.True(counted.Status == 200, $"{query}: {counted.Text}");
            Assert.Equal((query, expected.Count), (query, counted.Json.GetProperty("count").GetInt32()));

            var items = await ReadPagesAsync(query);
            Assert.Equal(
                $"{query}: {string.Join(' ', expected.Select(static row => row.Key))}",
                $"{query}: {string.Join(' ', items.Select(static item => item.GetProperty("key").GetString()))}"
            );
            foreach (var (row, item) in expected.Zip(items))
            {
                var value = item.GetProperty("value");
                Assert.True(JsonElement.DeepEquals(JsonElement.Parse(row.Value), value), $"{query}: {value} for {row}");
            }

            return items.Count;
        }

        private async Task<List<JsonElement>> ReadPagesAsync(string query)
        {
            List<JsonElement> items = [];
            string? next = null;
            do
            {
                // The limit may differ from page to page.
                var limit = Pick<int>([0, 1, 2, 7, 30, 30]);
                var target =
                    $"{Rows}?{query}{(limit > 0 ? $"&limit={limit}" : "")}{(next is null ? "" : $"&after={next}")}";
                var asLines = OneIn(4);
                var page = await Node.GetAsync(target, $"Accept: application/{(asLines ? "x-ndjson" : "json")}");
                Assert.True(page.Status == 200, $"{target}: {page.Text}");
                List<JsonElement> found = asLines
                    ?
                    [
                        .. page
                            .Text.Split('\n', StringSplitOptions.RemoveEmptyEntries)
                            .Select(line => JsonElement.Parse(line)),
                    ]
                    : [.. page.Json.GetProperty("items").EnumerateArray()];
                next = asLines ? page["Raft-Next"] : page.Json.GetProperty("next").GetString();
                Assert.True(next is null ? limit == 0 || found.Count <= limit : found.Count == limit, target);
                items.AddRange(found);

                // Above all the row that the next page follows may change or go.
                var last = found.Count > 0 ? found[^1].GetProperty("key").GetString()! : Pick(_keys);
                await WriteAsync(OneIn(2) ? last : Pick(_keys));
            } while (next is not null);

            return items;
        }

        private async Task WriteAsync(string key)
        {
            if (!OneIn(5))
            {
                await PutAsync(((string[])[key, Pick(_keys), Pick(_keys)]).Distinct());
                return;
            }

            // A prefix such as a/3 removes that row, and a few others.
            var deleted = await Node.SendAsync("DELETE", $"{Rows}?prefix={Uri.EscapeDataString(key)}");
            Assert.True(deleted.Status == 200, deleted.Text);
            Sqlite.Delete($"id GLOB '{key}*'");
        }

        /// <summary>Adds filters and bounds of keys, and returns them as SQL.</summary>
        private string AddSelection(List<string> parameters)
        {
            List<string> conditions = ["1"];
            for (var left = Pick<int>([0, 0, 1, 1, 1, 2, 2, 3]); left > 0; left--)
            {
                var (field, op) = Random.Next(8) switch
                {
                    0 => (Pick<string>(["s", "u", "x"]), "prefix"),
                    1 => (Pick<string>(["tags", "tags", "x"]), "contains"),
                    _ => (Pick(_fields), Pick(_comparisons)),
                };
                string[] operands = op switch
                {
                    "prefix" => [Pick(_prefixes)],
                    "contains" => [Pick(_scalars)],
                    "in" => [.. Enumerable.Range(0, Random.Next(6)).Select(_ => ScalarOf(field, Pick(_keys)))],
                    _ => [ScalarOf(field, Pick(_keys))],
                };
                var text = op == "in" ? $"[{string.Join(',', operands)}]" : operands[0];
                parameters.Add($"where={Uri.EscapeDataString($"{field}:{op}:{text}")}");
                conditions.Add(SqliteRows.Where(field, op, operands, hasType: !IsFree && field[0] != 'x'));
            }

            var (bound, key) = (Random.Next(10), Pick(_keys));
            if (bound < 3)
            {
                var (name, value, sql) = bound switch
                {
                    0 => ("prefix", key[..2], $"id GLOB '{key[..2]}*'"),
                    1 => ("start", key, $"id >= '{key}'"),
                    _ => ("end", key, $"id < '{key}'"),
                };
                parameters.Add($"{name}={Uri.EscapeDataString(value)}");
                conditions.Add(sql);
            }

            return string.Join(" AND ", conditions);
        }

        /// <summary>Adds a sort, an index or neither, and a direction. Returns them as SQL.</summary>
        private string AddOrder(List<string> parameters)
        {
            string[] fields = [];
            if (!OneIn(3))
            {
                fields = [Pick(_fields)];
                parameters.Add($"sort={fields[0]}");
            }
            else if (HasIndexes && OneIn(2))
            {
                fields = Pick(Array.FindAll(_indexes, static columns => !columns.Contains("s")));
                parameters.Add($"index={string.Concat(fields)}");
            }

            var direction = OneIn(2) ? "asc" : "desc";
            parameters.Add($"order={direction}");
            return string.Join(
                ',',
                fields.SelectMany(SqliteRows.OrderBy).Append("id").Select(term => $"{term} {direction}")
            );
        }

        private string ValueOf(string column, string key) =>
            column switch
            {
                "tags" when OneIn(6) => "null",
                "tags" => ArrayOfScalars(),
                "x" when OneIn(5) => ArrayOfScalars(),
                "x" when OneIn(3) => $"{{\"y\":{Pick(_scalars)}}}",
                _ => ScalarOf(column, key),
            };

        private string ArrayOfScalars() =>
            $"[{string.Join(',', Enumerable.Range(0, Random.Next(5)).Select(_ => Pick(_scalars)))}]";

        private string ScalarOf(string field, string key) =>
            field switch
            {
                _ when OneIn(6) => "null",
                "s" => Pick(_texts),
                "n" => Pick(_numbers),
                "b" => OneIn(2) ? "true" : "false",
                // The column is unique.
                "u" => Quoted(key[..2] + string.Concat(key[2..].Reverse())),
                _ => Pick(_scalars),
            };

        private bool OneIn(int times) => Random.Next(times) == 0;

        private T Pick<T>(T[] choices) => choices[Random.Next(choices.Length)];
    }
}
