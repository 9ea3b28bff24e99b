using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl export</c>, and what <c>raftctl import</c> makes of its output.</summary>
public sealed class ExportTests : IAsyncLifetime
{
    private static readonly string[] _pieces =
    [
        .. "a key Key value _key 007 -1.5 1e3 true null NULL [1] {} = + @ ' \" , ; | # \\N é 😀 2027-03-01".Split(' '),
        .. (string[])[" ", "\u00A0", "\u2028", "\uFEFF", "\u0122"],
    ];
    private static readonly string[] _controls = ["\n", "\r", "\r\n", "\t", "\u001B", "\u0085", ":"];
    private static readonly string[] _numbers = ["0", "-0", "1.10", "1e400", "-1E-7", "123456789012345678901234.5000"];
    private static readonly string[] _types = ["string", "number", "boolean", "time", "object", "array", "any"];

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return _node.DisposeAsync();
    }

    [Theory, InlineData("csv"), InlineData("json"), InlineData("ndjson")]
    public async Task Random_table_is_imported_unchanged(string format)
    {
        for (var seed = 0; seed < 8; seed++)
        {
            var random = new Random(seed);
            var columns = _types
                .Select(type => (Name: Text(random, 1, _pieces), Type: type))
                .DistinctBy(static each => each.Name)
                .ToArray();
            var hasColumns = seed % 4 > 0;
            var stated = columns.Select(static each =>
                $$"""{"name":{{Quote(each.Name)}},"nullable":true,"type":{{(each.Type is "time" ? "\"string\",\"format\":\"date-time\"" : Quote(each.Type))}}}"""
            );
            var definition = hasColumns ? $$"""{"columns":[{{string.Join(',', stated)}}]}""" : "{}";
            var puts = Enumerable
                .Range(0, 40)
                .Select(_ => Text(random, 1, [.. _pieces, .. _controls]))
                .Distinct()
                .Select(key =>
                {
                    var fields = columns
                        .Where(_ => random.Next(6) > 0)
                        .Select(each => $"{Quote(each.Name)}:{Value(random, each.Type)}");
                    return $$"""{"op":"put","table":"t{{seed}}","key":{{Quote(key)}},"value":{ {{string.Join(',', fields)}} } }""";
                });
            await _node.WriteAsync("PUT", $"/v1/tables/t{seed}", definition);
            await _node.WriteAsync("PUT", $"/v1/tables/u{seed}", definition);
            await _node.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
            var file = PathOf($"{seed}.{format}");

            await RunAsync($"export t{seed} {file}");
            await RunAsync($"import {file} --table u{seed}");

            var rows = await RowsAsync($"tables/t{seed}/rows");
            Assert.InRange(rows.Length, 20, 40);
            Assert.Equal(rows, await RowsAsync($"tables/u{seed}/rows"));
            if (format is not "csv")
            {
                await RunAsync($"import {file} --table new{seed} --create");
                Assert.Equal(rows, await RowsAsync($"tables/new{seed}/rows"));
            }
        }
    }

    [Theory]
    [InlineData("csv", """{"key":"revision"}""")]
    [InlineData("json", """{"leaderless":{"ttl":"1h"}}""")]
    [InlineData(
        "csv",
        """{"leaderless":{},"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"},{"name":"s","type":"array","merge":"set"},{"name":"m","type":"object","merge":"map"}]}"""
    )]
    public async Task Special_table_is_imported_unchanged_from_a_pipe(string format, string definition)
    {
        await _node.WriteAsync("PUT", "/v1/tables/t", definition);
        await _node.WriteAsync("PUT", "/v1/tables/u", definition);
        await _node.WriteAsync("POST", "/v1/tables/t/rows", """{"n":2.5,"s":["a",1],"m":{"a":[1]}}""");

        var export = await RunAsync($"export t --format {format}");
        await RunAsync($"import - --table u --format {format}", input: export.ExactOut);
        await RunAsync($"import - --table t --format {format}", input: export.ExactOut);

        var row = Assert.Single(await RowsAsync("tables/u/rows"));
        Assert.Contains("\"n\":2.5", row, StringComparison.Ordinal);
        Assert.Equal([row], await RowsAsync("tables/t/rows"));
        Assert.Equal(
            definition.Contains("leaderless", StringComparison.Ordinal),
            export.Error.Contains("no snapshot", StringComparison.Ordinal)
        );
    }

    [Theory, InlineData(','), InlineData(';')]
    public async Task Column_named_key_does_not_become_the_key_of_a_new_table(char separator)
    {
        const string Rows = """[{"id":"a","key":"theme","v":"dark"},{"id":"b","key":"theme","v":"light"}]""";
        await RunAsync("import - --table t --key id --create", input: Rows);

        var export = await RunAsync("export t --format csv");
        await RunAsync("import - --table u --format csv --create", input: export.ExactOut.Replace(',', separator));

        Assert.Equal(await RowsAsync("tables/t/rows"), await RowsAsync("tables/u/rows"));
    }

    [Theory, InlineData("csv"), InlineData("ndjson")]
    public async Task Export_of_an_imported_table_creates_the_same_table(string format)
    {
        const string Csv = "id,zip,share,at\n1,00600,.5,2027-03-01T10:00:00Z\n2,10115,NA,";
        var first = await RunAsync("import - --table t --key id --create", input: Csv);

        var export = await RunAsync($"export t --format {format}");
        var second = await RunAsync($"import - --table u --format {format} --create", input: export.ExactOut);

        Assert.All(
            [first.Error, second.Error],
            static said => Assert.Matches(@": id:number\?? zip:string share:number\? at:time\?", said)
        );
        Assert.Equal(await RowsAsync("tables/t/rows"), await RowsAsync("tables/u/rows"));
    }

    [Fact]
    public async Task Bytes_content_types_and_expiry_of_kv_are_kept()
    {
        await _node.WriteAsync("POST", "/v3/kv/put", """{"key":"/wA=","value":"/wA="}""");
        await _node.PutAsync("base64", "ODA4MA==", "Content-Type: text/x");
        await _node.PutAsync("empty", "");
        await _node.PutAsync("session?ttl=1h", "{}");
        await using var other = await TestNode.LeaderAsync();

        var export = await RunAsync("export kv --json");
        var import = new Prompt { Endpoints = other.Self.Url.AbsoluteUri, Input = export.Out };

        Assert.Equal(ExitCodes.Ok, await import.RunAsync("import", "-"));
        Assert.Equal(
            $$"""{"exported":4,"revision":{{_node.Store.Applied.Revision}},"expiring":1}""",
            export.Error.Trim()
        );
        Assert.Equal(await RowsAsync("kv"), await RowsAsync("kv", other));
    }

    [Theory, InlineData("kv"), InlineData("t")]
    public async Task What_CSV_cannot_hold_leaves_no_file_and_names_a_format(string table)
    {
        await RunAsync("table create t");
        await RunAsync("row put t a {} --ttl 1h");

        var export = await RunAsync($"export {table} {PathOf("t.csv")}", ExitCodes.Usage);

        Assert.Contains("use --format json or ndjson", export.Error, StringComparison.Ordinal);
        Assert.Empty(_folder.GetFiles());
    }

    [Fact]
    public async Task Past_revision_is_exported_with_its_own_columns()
    {
        await RunAsync("table create t -c a:string -c b:number");
        await RunAsync("""row put t k {"a":"x","b":1}""");
        var revision = _node.Store.Applied.Revision;
        await RunAsync("table drop t");

        Assert.Equal("key,a,b\nk,x,1\n", (await RunAsync($"export t --format csv --rev {revision}")).Out);
        await RunAsync("export t", ExitCodes.NotFound);
    }

    [Fact]
    public async Task Export_and_row_list_write_the_same_for_the_same_options()
    {
        const string Options = "--where n:gt:1 --desc --guard all --bom";
        await RunAsync("table create t -c zip:string -c n:number");
        await RunAsync("""row put t a {"zip":"1","n":1}""");
        await RunAsync("""row put t b {"zip":"3/4","n":2}""");
        await RunAsync("""row put t c {"zip":"x","n":3}""");

        var export = await RunAsync($"export t --format csv {Options}");

        Assert.Equal("\uFEFFkey,zip,n\nc,x,3\nb,'3/4,2\n", export.Out);
        Assert.Equal(export.Out, (await RunAsync($"row list t --csv {Options}")).Out);
    }

    [Fact]
    public async Task Existing_file_is_not_replaced()
    {
        await RunAsync($"export kv {PathOf("kv.json")}");
        await _node.PutAsync("a", "1");

        await RunAsync($"export kv {PathOf("kv.json")}", ExitCodes.Local);

        Assert.Equal("0 rows written", (await RunAsync($"import {PathOf("kv.json")}")).Out.Trim());
    }

    [Theory, InlineData("csv"), InlineData("json"), InlineData("ndjson")]
    public async Task Output_that_ends_early_is_rejected_by_an_import(string format)
    {
        await RunAsync("table create t");
        await RunAsync("table create u");
        await _node.WriteAsync("PUT", "/v1/tables/t/rows/a", $$"""{"a":"{{new string('x', 100_000)}}"}""");
        await using var node = await FakeNode.StartAsync();
        var items = (await _node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items");

        // The node fails at the second page, which is not in its script.
        _ = node.On("GET", "/v1/tables/t", 200, """{"revision":1}""")
            .On("GET", "/v1/tables/t/rows?limit=1&keys=true", 200, """{"revision":9,"items":[]}""")
            .On("GET", "/v1/tables/t/rows?rev=9&limit=256", 200, $$"""{"revision":9,"items":{{items}},"next":"a"}""");
        var export = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.Rejected, await export.RunAsync("export", "t", "--format", format));
        await File.WriteAllTextAsync(PathOf($"t.{format}"), export.Out, TestContext.Current.CancellationToken);
        await RunAsync($"import {PathOf($"t.{format}")} --table u", ExitCodes.Usage);

        Assert.Contains("xxx", export.Out, StringComparison.Ordinal);
        Assert.Empty(await RowsAsync("tables/u/rows"));
    }

    private static string Quote(string text) => JsonSerializer.Serialize(text);

    private static string Text(Random random, int minPieces, string[] pieces) =>
        string.Concat(random.GetItems(pieces, random.Next(minPieces, 4)));

    private static string Value(Random random, string type) =>
        (random.Next(8) == 0 ? "null" : type) switch
        {
            "string" => Quote(Text(random, 0, [.. _pieces, .. _controls, "\0"])),
            "number" => _numbers[random.Next(_numbers.Length)],
            "boolean" => random.Next(2) == 0 ? "true" : "false",
            "time" => $"\"2027-03-01T10:00:00.{random.Next(1000)}+01:00\"",
            "object" => $"{{{Quote(Text(random, 0, _pieces))}:{Value(random, "any")}}}",
            "array" => $"[{Value(random, "any")}]",
            "any" => Value(random, _types[random.Next(2) * random.Next(6)]),
            _ => "null",
        };

    private string PathOf(string name) => Path.Combine(_folder.FullName, name);

    /// <summary>Each row as the node lists it, without what an import renews. An expiry only has to be there.</summary>
    private async Task<string[]> RowsAsync(string path, TestNode? node = null) =>
        [
            .. from row in (await (node ?? _node).GetAsync($"/v1/{path}")).Json.GetProperty("items").EnumerateArray()
            select string.Join(
                ',',
                from field in row.EnumerateObject()
                where field.Name is not ("revision" or "created" or "version" or "lease")
                select field.Name is "ttlMs" ? field.Name : field.ToString()
            ),
        ];

    private async Task<Prompt> RunAsync(string words, int exitCode = ExitCodes.Ok, string input = "")
    {
        var prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri, Input = input };
        var actual = await prompt.RunAsync(words.Split(' '));
        Assert.True(actual == exitCode, $"{words}: {actual} {prompt.Error}");
        return prompt;
    }
}
