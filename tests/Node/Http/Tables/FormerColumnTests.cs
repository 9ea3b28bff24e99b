using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>The values that a column leaves in the rows when it goes.</summary>
public sealed class FormerColumnTests
{
    private const string X = $"{Table}/columns/x";
    private const string Flag = """ "type":"boolean","default":false """;
    private const string Anything = """ "type":"any","nullable":true """;

    [Theory, InlineData(""), InlineData(""","leaderless":{}"""), InlineData(""","sites":["eu","us"]""")]
    public async Task Column_that_was_only_omitted_returns_with_its_values(string settings)
    {
        await using var node = await StartAsync("eu");
        await DefineAsync(node, Flag, settings);
        await node.SetAsync("a", """{"x":true}""");

        await DefineAsync(node, null, settings);
        await DefineAsync(node, null, settings);
        await node.WriteAsync("PUT", X, $"{{{Flag}}}");

        Assert.Equal("true", await ShownAsync(node));
    }

    [Theory, InlineData(Anything), InlineData(""" "type":"boolean" """)]
    public async Task Omitted_values_outlast_a_deployment_that_reuses_their_name(string column)
    {
        await using var node = await StartAsync("eu");
        await DefineAsync(node, column);
        await node.SetAsync("a", """{"x":true}""");
        await DefineAsync(node, null);
        await node.WriteAsync("PUT", X, """{"type":"number","default":0}""");

        var back = await node.SendAsync("PUT", X, $"{{{column}}}");

        Assert.Equal("true", await ShownAsync(node));
        Assert.Contains("omitted", back["Warning"], StringComparison.Ordinal);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Dropped_or_unrecorded_column_is_erased_with_a_warning(bool isDropped)
    {
        await using var node = await TestNode.LeaderAsync();
        await DefineAsync(node, Flag);
        await node.SetAsync("a", """{"x":true}""");
        var withoutRecord = new Operation.Put(
            SystemTables.Tables,
            "t"u8.ToArray(),
            """{"columns":[{"name":"n","type":"any","nullable":true}],"key":"given"}"""u8.ToArray(),
            SystemTables.ContentType
        );
        await (isDropped ? node.WriteAsync("DELETE", X, null) : ProposeAsync(node, withoutRecord));

        var added = await node.SendAsync("PUT", X, $"{{{Flag}}}");

        Assert.Contains("erased", added["Warning"], StringComparison.Ordinal);
        Assert.Equal("false", await ShownAsync(node));
    }

    [Theory]
    [InlineData("\"no\"", Flag)]
    [InlineData("null", Flag)]
    [InlineData("[1]", """ "type":"number","nullable":true """)]
    [InlineData("\"soon\"", """ "type":"string","format":"date-time","nullable":true """)]
    public async Task Conditions_see_what_reads_show_and_widening_changes_nothing(string left, string column)
    {
        await using var node = await StartWithHiddenAsync(left, column);
        var shown = await ShownAsync(node);

        var tested = await node.SendAsync(
            "POST",
            "/v1/txn",
            $$"""
            {"if":[{"table":"t","key":"a","column":"x","value":{{shown}}}],"then":[{"op":"add","key":"k"}]}
            """
        );
        var ensured = await node.SendAsync("POST", $"{Table}/ensure", $$"""{"columns":[{"name":"x",{{Anything}}}]}""");
        await DefineAsync(node, Anything);

        Assert.True(tested.Json.GetProperty("succeeded").GetBoolean());
        Assert.Equal((409, shown), (ensured.Status, await ShownAsync(node)));
    }

    [Theory]
    [InlineData(
        "7",
        """ "type":"object","default":{"w":1} """,
        """ "patch","value":{"x":{"h":2}} """,
        """{"w":1,"h":2}"""
    )]
    [InlineData("null", """ "type":"any","default":5 """, """ "add","column":"x" """, "6")]
    public async Task Change_starts_from_the_value_that_reads_show(
        string left,
        string column,
        string change,
        string result
    )
    {
        await using var node = await StartWithHiddenAsync(left, column);

        await node.TransactAsync($$"""{"table":"t","key":"a","op":{{change}}}""");

        Assert.Equal(result, await ShownAsync(node));
    }

    [Fact]
    public async Task Null_in_the_row_of_an_add_outlasts_an_undone_drop()
    {
        const string Column = Flag + ""","nullable":true""";
        await using var node = await StartAsync("eu");
        await DefineAsync(node, Column);
        await node.TransactAsync("""{"op":"add","table":"t","key":"a","column":"n"}""");

        await DefineAsync(node, null);
        await DefineAsync(node, Column);

        Assert.Equal("null", await ShownAsync(node));
    }

    [Fact]
    public async Task Indexed_column_with_a_default_becomes_nullable()
    {
        await using var node = await StartWithHiddenAsync("null", Flag);
        await node.IndexAsync("x", unique: false, "x");

        await DefineAsync(node, Flag + ""","nullable":true""");

        await node.SetAsync("b", """{"x":null}""");
        Assert.Equal("b a", await node.KeysAsync("index=x"));
        await node.AssertVerifiedAsync("x");
    }

    [Theory, InlineData("", 201), InlineData(""","leaderless":{}""", 409), InlineData(""","sites":["eu","us"]""", 409)]
    public async Task Erase_never_brings_omitted_values_back(string settings, int status)
    {
        await using var node = await StartAsync("eu");
        await DefineAsync(node, Flag, settings);
        await node.SetAsync("a", """{"x":true}""");
        await DefineAsync(node, null, settings);

        var added = await node.SendAsync("PUT", $"{X}?erase=true", $"{{{Flag}}}");

        Assert.Equal(status, added.Status);
        Assert.DoesNotContain("true", (await node.GetAsync($"{Table}/rows/a")).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Erase_of_an_existing_column_warns_that_its_values_stay()
    {
        await using var node = await StartAsync("eu");
        await DefineAsync(node, Flag);

        var repeated = await node.SendAsync("PUT", $"{X}?erase=true", $"{{{Flag}}}");

        Assert.Contains("nothing was erased", repeated["Warning"], StringComparison.Ordinal);
    }

    private static async Task<TestNode> StartWithHiddenAsync(string value, string column)
    {
        var node = await StartAsync("eu");
        await DefineAsync(node, Anything);
        await node.SetAsync("a", $$"""{"x":{{value}}}""");
        await node.WriteAsync("DELETE", X, null);
        await DefineAsync(node, column);
        return node;
    }

    private static Task DefineAsync(TestNode node, string? x, string settings = "")
    {
        var more = x is null ? "" : $$""",{"name":"x",{{x}}}""";
        return node.RedefineAsync(Table, $$"""{"columns":[{"name":"n",{{Anything}}}{{more}}]{{settings}}}""");
    }

    private static async Task<string> ShownAsync(TestNode node) =>
        (await node.GetAsync($"{Table}/rows/a")).Json.GetProperty("x").GetRawText();
}
