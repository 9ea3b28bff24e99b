using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>What <c>row list --json</c> prints, <c>import</c> writes again.</summary>
public sealed class RoundTripTests
{
    private const int MaxValue = 2000;
    private const string Columns =
        """{"name":"a","type":"any","nullable":true},{"name":"b","type":"any","nullable":true}""";
    private const string Merged = """,{"name":"n","type":"number","merge":"sum","default":0}""";
    private const string Patch = "Content-Type: application/merge-patch+json";

    private static readonly string[] _texts = ["x", "é", "😀", "\u0085", "\"", "\\", "\n", "<", "\u2028"];
    private static readonly string[] _lives = ["", "", "?ttl=1h", "?ttl=30d", "?ttl=365d"];

    public static TheoryData<string, string?> Tables =>
        new()
        {
            { "\"key\":\"given\"", null },
            { "\"key\":\"given\"", Columns },
            { "\"key\":\"revision\"", Columns },
            { "\"leaderless\":{\"ttl\":\"2h\"}", null },
            { "\"leaderless\":{},\"conflicts\":\"record\"", Columns },
            { "\"leaderless\":{},\"conflicts\":\"merge\"", Columns + Merged },
        };

    [Theory]
    [MemberData(nameof(Tables))]
    public async Task Export_of_grown_rows_is_imported_whole(string kind, string? columns)
    {
        var random = new Random(51);
        await using var node = await TestNode.LeaderAsync(options => options with { MaxValue = MaxValue });
        await DefineAsync(node, "t", kind, columns);
        for (var row = 0; row < 30; row++)
        {
            var life = _lives[random.Next(_lives.Length)];
            var made = await node.SendAsync("POST", $"/v1/tables/t/rows{life}", $$"""{"a":{{Value(random)}}}""");

            // Tables without a leader refuse most of these patches.
            var key = made.Json.GetProperty("key").GetString();
            await node.SendAsync("PATCH", $"/v1/tables/t/rows/{key}", $$"""{"b":{{Value(random)}}}""", Patch);
        }

        var added = $$""",{"name":"c","type":"string","default":"{{new string('c', MaxValue / 2)}}"}""";
        columns = columns is null ? null : columns + added;
        await DefineAsync(node, "t", kind, columns);
        await DefineAsync(node, "u", kind, columns);
        var export = await RunAsync(node, "", "row", "list", "t", "--json");

        await RunAsync(node, export, "import", "-", "--table", "u");
        await RunAsync(node, export, "import", "-", "--table", "t");

        Assert.Equal(30, RowsOf(export).Length);
        Assert.Equal(RowsOf(export), RowsOf(await RunAsync(node, "", "row", "list", "u", "--json")));
        Assert.Equal(RowsOf(export), RowsOf(await RunAsync(node, "", "row", "list", "t", "--json")));
    }

    [Fact]
    public async Task Export_of_kv_is_imported_under_a_lower_limit()
    {
        var random = new Random(51);
        await using var from = await TestNode.LeaderAsync();
        await using var to = await TestNode.LeaderAsync(options => options with { MaxValue = MaxValue / 4 });
        for (var row = 0; row < 30; row++)
        {
            var key = Uri.EscapeDataString($"{row}/../{_texts[random.Next(3)]}");
            await from.WriteAsync("PUT", $"/v1/kv/{key}{_lives[random.Next(_lives.Length)]}", Value(random));
        }

        foreach (var key in new[] { "a\0b", new string('é', 10_000) })
        {
            var encoded = Convert.ToBase64String(System.Text.Encoding.UTF8.GetBytes(key));
            await from.WriteAsync("POST", "/v3/kv/put", $$"""{"key":"{{encoded}}","value":"YQ=="}""");
        }

        var export = await RunAsync(from, "", "list", "--json");
        await RunAsync(to, export, "import", "-");

        Assert.Equal(32, RowsOf(export).Length);
        Assert.Equal(RowsOf(export), RowsOf(await RunAsync(to, "", "list", "--json")));
    }

    [Fact]
    public async Task Key_that_a_later_insert_could_get_is_rejected_with_the_way_out()
    {
        await using var node = await TestNode.LeaderAsync();
        await DefineAsync(node, "t", "\"key\":\"revision\"", columns: null);
        var import = new Prompt
        {
            Endpoints = node.Self.Url.ToString(),
            Input = """{"key":"0000000000000000900","value":{},"revision":900}""",
        };

        Assert.NotEqual(ExitCodes.Ok, await import.RunAsync("import", "-", "--table", "t"));
        Assert.Contains("a table whose keys are given", import.Error, StringComparison.Ordinal);
    }

    private static async Task DefineAsync(TestNode node, string name, string kind, string? columns) =>
        await node.WriteAsync(
            "PUT",
            $"/v1/tables/{name}",
            columns is null ? $"{{{kind}}}" : $"{{{kind},\"columns\":[{columns}]}}"
        );

    /// <summary>A JSON value of up to three quarters of the limit.</summary>
    private static string Value(Random random)
    {
        var text = string.Concat(Enumerable.Range(0, random.Next(40)).Select(_ => _texts[random.Next(_texts.Length)]));
        var quoted = JsonSerializer.Serialize(text + new string('x', random.Next(MaxValue / 2)));
        return random.Next(3) == 0 ? $$"""[1.50,1e400,-0,null,{"deep":{{quoted}}}]""" : quoted;
    }

    private static async Task<string> RunAsync(TestNode node, string input, params string[] arguments)
    {
        var prompt = new Prompt
        {
            Endpoints = node.Self.Url.ToString(),
            Input = input,
            Clock = TimeProvider.System,
        };
        Assert.True(await prompt.RunAsync([.. arguments, "--timeout", "4m"]) == ExitCodes.Ok, prompt.Error);
        return prompt.Out;
    }

    /// <summary>Each row's key, value and whole hours left.</summary>
    private static (string Key, string Value, long? Hours)[] RowsOf(string export) =>
        [
            .. export
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => JsonElement.Parse(line))
                .Select(row =>
                    (
                        row.GetProperty("key").GetString()!,
                        row.GetProperty("value").GetRawText(),
                        row.TryGetProperty("ttlMs", out var left)
                            ? (long?)Math.Round(left.GetInt64() / 3_600_000.0)
                            : null
                    )
                ),
        ];
}
