using RaftCluster.Tests.Node.Features.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>A column with the format date-time has one spelling of each time, whichever way it is written.</summary>
public sealed class TimeColumnTests
{
    private const string Column = """{"name":"at","type":"string","format":"date-time"}""";
    private const string Written = """{"at":"2026-03-01T11:00:00.5+01:00"}""";
    private const string Stored = """{"at":"2026-03-01T10:00:00.500000Z"}""";
    private const string Json = "Content-Type: application/json";

    [Theory]
    [InlineData("2026-03-01T10:00:00Z", "2026-03-01T10:00:00.000000Z")]
    [InlineData("2026-03-01t05:00:00.123456789-05:00", "2026-03-01T10:00:00.123456Z")]
    [InlineData("2026-03-01 00:30:00.9999999+01", "2026-02-28T23:30:00.999999Z")]
    [InlineData("2026-03-01T23:59:00+2359", "2026-03-01T00:00:00.000000Z")]
    [InlineData("2016-12-31T23:59:60z", "2016-12-31T23:59:59.999999Z")]
    [InlineData("0001-01-01T00:00:00+00:00", "0001-01-01T00:00:00.000000Z")]
    [InlineData("9999-12-31T23:59:59.9999999+00:00", "9999-12-31T23:59:59.999999Z")]
    public async Task Time_is_stored_in_utc_with_six_decimals(string written, string stored)
    {
        await using var node = await StartAsync();

        await node.SetAsync("a", $$"""{"at":"{{written}}"}""");

        Assert.Equal($$"""{"at":"{{stored}}"}""", (await node.GetAsync($"{Table}/rows/a")).Text);
    }

    [Theory]
    [InlineData("2026-03-01T10:00:00", "without an offset")]
    [InlineData("2026-03", "RFC 3339")]
    [InlineData("", "RFC 3339")]
    [InlineData("2026-02-30T10:00:00Z", "does not exist")]
    [InlineData("0001-01-01T00:00:00+01:00", "years 1 to 9999")]
    public async Task Text_that_is_no_time_is_rejected_with_its_reason(string text, string reason)
    {
        await using var node = await StartAsync();
        var condition = $$"""{"if":[{"table":"t","key":"a","column":"at","value":"{{text}}"}]}""";

        Answer[] answers =
        [
            await node.SendAsync("PUT", $"{Table}/rows/a", $$"""{"at":"{{text}}"}"""),
            await node.GetAsync($"{Table}/rows?where=at:gt:{Uri.EscapeDataString(text)}"),
            await node.SendAsync("POST", "/v1/txn", condition),
        ];

        Assert.All(answers, answer => Assert.Equal(400, answer.Status));
        Assert.All(answers, answer => Assert.Contains(reason, answer.Text, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("", "PATCH", $"{Table}/rows/a", Written)]
    [InlineData("", "POST", "/v1/txn", $$"""{"then":[{"op":"put","table":"t","key":"a","value":{{Written}}}]}""")]
    [InlineData("", "POST", "/v1/txn", $$"""{"then":[{"op":"patch","table":"t","key":"a","value":{{Written}}}]}""")]
    [InlineData("", "POST", "/v1/batch", $$"""{"items":[{"op":"put","table":"t","key":"a","value":{{Written}}}]}""")]
    [InlineData(
        "",
        "POST",
        "/v1/uploads",
        $$"""{"writes":[{"id":"w","rows":[{"table":"t","key":"a","base":{"at":"2020-01-01T01:00:00+01:00"},"value":{{Written}}}]}]}"""
    )]
    [InlineData(""","leaderless":{}""", "PUT", $"{Table}/rows/a", Written)]
    [InlineData(""","leaderless":{},"conflicts":"merge" """, "PATCH", $"{Table}/rows/a", Written)]
    [InlineData(
        ""","leaderless":{},"conflicts":"merge" """,
        "PATCH",
        $"{Table}/rows/a",
        $$"""[{"op":"patch","value":{{Written}}}]"""
    )]
    public async Task Every_kind_of_write_converts_a_time(string settings, string verb, string target, string body)
    {
        await using var node = await StartAsync(settings);
        await node.SetAsync("a", """{"at":"2020-01-01T00:00:00Z"}""");

        await node.WriteAsync(verb, target, body, Json);

        Assert.Equal(Stored, (await node.GetAsync($"{Table}/rows/a")).Text);
    }

    [Theory]
    [InlineData("eq:2026-03-01T05:00:00.5-05:00", 1)]
    [InlineData("eq:2026-03-01T11:00:00.5+01:00", 1)]
    [InlineData("ge:%222026-03-01T11:00:00.50%2B01:00%22", 1)]
    [InlineData("gt:2026-03-01T10:00:00Z", 1)]
    [InlineData("gt:2026-03-01T06:00:00-05:00", 0)]
    public async Task Filter_compares_times(string filter, int count)
    {
        await using var node = await StartAsync();
        await node.SetAsync("a", Written);

        var answer = await node.GetAsync($"{Table}/rows?count=true&where=at:{filter}");

        Assert.Equal(count, answer.Json.GetProperty("count").GetInt32());
    }

    [Theory]
    [InlineData(""" "column":"at","op":"gt","value":"2026-03-01T10:30:00+01:00" """)]
    [InlineData($""" "value":{Written}""")]
    public async Task Condition_compares_times(string condition)
    {
        await using var node = await StartAsync();
        await node.SetAsync("a", Written);

        var answer = await node.SendAsync("POST", "/v1/txn", $$"""{"if":[{"table":"t","key":"a",{{condition}}}]}""");

        Assert.True(answer.Json.GetProperty("succeeded").GetBoolean());
    }

    [Fact]
    public async Task Defaults_are_times_and_a_definition_without_the_format_keeps_it()
    {
        await using var node = await StartAsync();
        const string Defaults =
            """{"name":"at","type":"string","default":"2026-03-01T11:00:00.5+01:00"},{"name":"now","type":"string","format":"date-time","default":"now"}""";

        await node.WriteAsync("PUT", Table, $$"""{"columns":[{{Defaults}}]}""");
        await node.SetAsync("a", "{}");

        var row = (await node.GetAsync($"{Table}/rows/a")).Json;
        Assert.Equal("2026-03-01T10:00:00.500000Z", row.GetProperty("at").GetString());
        Assert.Matches(@"^\d{4}-.{14}\.\d{6}Z$", row.GetProperty("now").GetString());
    }

    [Fact]
    public async Task Format_is_added_to_a_column_by_converting_its_rows()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, """{"columns":[{"name":"at","type":"string"}]}""");
        await node.SetAsync("a", Written);
        await node.SetAsync("b", """{"at":"soon"}""");

        var refused = await node.SendAsync("PUT", $"{Table}/columns/at", Column);
        Assert.Equal((409, Written), (refused.Status, (await node.GetAsync($"{Table}/rows/a")).Text));
        Assert.Contains("'b'", refused.Json.GetProperty("detail").GetString(), StringComparison.Ordinal);

        await node.SetAsync("b", null);
        await node.WriteAsync("PUT", $"{Table}/columns/at", Column);
        Assert.Equal(Stored, (await node.GetAsync($"{Table}/rows/a")).Text);
    }

    [Fact]
    public async Task Dropped_column_that_returns_as_a_time_is_converted()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, """{"columns":[{"name":"at","type":"string"}]}""");
        await node.SetAsync("a", Written);
        await node.SetAsync("b", """{"at":"soon"}""");
        await node.WriteAsync("DELETE", $"{Table}/columns/at");

        await node.WriteAsync("PUT", Table, $$"""{"columns":[{"nullable":true,{{Column[1..]}}]}""");

        Assert.Equal(Stored, (await node.GetAsync($"{Table}/rows/a")).Text);
        Assert.Equal("""{"at":null}""", (await node.GetAsync($"{Table}/rows/b")).Text);
    }

    [Theory]
    [InlineData("at", "at:eq:null", "a")]
    [InlineData("at", "at:ge:2026-03-01T05:00:00-05:00", "b")]
    [InlineData("s", "s:eq:null", "b")]
    public async Task Index_finds_what_a_scan_finds(string column, string filter, string key)
    {
        const string Plain = """{"name":"s","type":"string"}""";
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, $$"""{"columns":[{{Plain}},{"name":"at","type":"string"}]}""");
        await node.SetAsync("a", """{"s":"x","at":"soon"}""");
        await node.WriteAsync("DELETE", $"{Table}/columns/at");
        await node.WriteAsync("PUT", Table, $$"""{"columns":[{{Plain}},{"nullable":true,{{Column[1..]}}]}""");
        await node.SetAsync("b", $$"""{"s":"null",{{Written[1..]}}""");
        var scanned = (await node.GetAsync($"{Table}/rows?where={filter}")).Json.GetProperty("items");

        await node.WriteAsync("PUT", $"{Table}/indexes/i", $$"""{"columns":["{{column}}"]}""");

        var target = $"{Table}/rows?index=i&where={filter}";
        await node.WhenResponseAsync("the index is ready", target, static answer => answer.Status == 200);
        Assert.Equal(key, Assert.Single(scanned.EnumerateArray()).GetProperty("key").GetString());
        Assert.Equal(scanned.GetRawText(), (await node.GetAsync(target)).Json.GetProperty("items").GetRawText());
    }

    [Fact]
    public async Task Time_column_of_a_shared_table_reaches_the_other_site()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"columns":[]}""", eu, us);

        var answer = await eu.SendAsync("PUT", $"{Table}/columns/at", $$"""{"nullable":true,{{Column[1..]}}""");

        Assert.Equal(201, answer.Status);
        await us.WhenResponseAsync(
            "us has it",
            Table,
            table => table.Text.Contains("date-time", StringComparison.Ordinal)
        );
        await us.SetAsync("a", Written);
        await eu.SeesAsync("a", Stored);
    }

    private static async Task<TestNode> StartAsync(string settings = "")
    {
        var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, $$"""{"columns":[{{Column}}]{{settings}} }""");
        return node;
    }
}
