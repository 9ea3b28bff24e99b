using RaftCluster.Tests.Node.Features.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>A patch merges into a row as a read shows it, also in a column that the row is too old to have.</summary>
public sealed class AddedColumnTests
{
    private const string Before = """{"columns":[{"name":"n","type":"number"}]}""";
    private const string After =
        """{"columns":[{"name":"n","type":"number"},{"name":"h","type":"object","default":{"d":1,"e":{"f":1}}}]}""";

    [Theory]
    [InlineData("""{"b":2}""", """{"d":1,"e":{"f":1},"b":2}""")]
    [InlineData("""{"d":null}""", """{"e":{"f":1}}""")]
    [InlineData("""{"e":{"g":2}}""", """{"d":1,"e":{"f":1,"g":2}}""")]
    public async Task Patch_keeps_the_other_members_of_a_default(string change, string expected)
    {
        await using var node = await StartWithOldRowsAsync();
        var patch = $$"""{"h":{{change}} }""";

        await node.WriteAsync("PATCH", $"{Table}/rows/a", patch, "Content-Type: application/merge-patch+json");
        await node.WriteAsync(
            "POST",
            "/v1/txn",
            $$"""{"then":[{"op":"patch","table":"t","key":"b","value":{{patch}} }]}"""
        );

        Assert.Equal((expected, expected), (await ColumnAsync(node, "a"), await ColumnAsync(node, "b")));
    }

    [Fact]
    public async Task Member_of_a_default_that_a_patch_has_removed_stays_away()
    {
        await using var node = await StartWithOldRowsAsync();

        foreach (var patch in new[] { """{"h":{"e":null}}""", """{"h":{"b":2}}""" })
        {
            await node.WriteAsync("PATCH", $"{Table}/rows/a", patch, "Content-Type: application/merge-patch+json");
        }

        Assert.Equal("""{"d":1,"b":2}""", await ColumnAsync(node, "a"));
    }

    [Theory]
    [InlineData("\"text\"")]
    [InlineData("null")]
    public async Task Add_goes_on_from_the_default_that_hides_an_old_value(string hidden)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync(
            "PUT",
            Table,
            """{"columns":[{"name":"n","type":"number"},{"name":"h","type":"string","nullable":true}]}"""
        );
        await node.SetAsync("a", $$"""{"n":1,"h":{{hidden}}}""");
        await node.RedefineAsync(Table, Before);
        await node.WriteAsync(
            "PUT",
            Table,
            """{"columns":[{"name":"n","type":"number"},{"name":"h","type":"number","default":10}]}"""
        );

        await node.WriteAsync("POST", "/v1/txn", """{"then":[{"op":"add","table":"t","key":"a","column":"h"}]}""");

        Assert.Equal("11", await ColumnAsync(node, "a"));
    }

    private static async Task<TestNode> StartWithOldRowsAsync()
    {
        var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, Before);
        await node.SetAsync("a", """{"n":1}""");
        await node.SetAsync("b", """{"n":1}""");
        await node.WriteAsync("PUT", Table, After);
        return node;
    }

    private static async Task<string> ColumnAsync(TestNode node, string key) =>
        (await node.GetAsync($"{Table}/rows/{key}")).Json.GetProperty("h").GetRawText();
}
