using RaftCluster.Tests.Node.Features.Sites;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>Every number that adding makes can be written back, and a put reads as it was written.</summary>
public sealed class LongNumberTests
{
    private const string Row = "/v1/tables/t/rows/k";
    private const string Columns = """ "columns":[{"name":"n","type":"number","merge":"sum"}] """;
    private const string Other = """{"name":"other","type":"number","default":0}""";
    private const string Led = """{"columns":[{"name":"n","type":"number"}]}""";
    private const string Leaderless = $$"""{"leaderless":{},"conflicts":"merge",{{Columns}}}""";
    private const string Shared = $$"""{"sites":["eu","us"],"conflicts":"merge",{{Columns}}}""";

    private static readonly string _nines = new('9', 1000);

    [Theory]
    [InlineData(Led, "1e200", "1")]
    [InlineData(Led, "1", "1e-150")]
    [InlineData(Leaderless, "9e400", "9e400")]
    [InlineData(Leaderless, "1", "1e-150")]
    [InlineData(Leaderless, "1e-150", "-1e-150")]
    public async Task Sum_is_written_back_and_a_put_of_1_reads_as_1(string table, string first, string second)
    {
        await using var node = await StartAsync(table);
        await PutAsync(node, "1");
        Assert.Equal((200, 200), (await AddAsync(node, first), await AddAsync(node, second)));
        var sum = await ReadAsync(node);
        Assert.InRange(sum.Length, 129, 500);

        Assert.Equal(sum, await PutAsync(node, sum));
        Assert.Equal("1", await PutAsync(node, "1"));
        await AddAsync(node, "0.50");
        Assert.Equal("1.50", await ReadAsync(node));
        Assert.Equal("2.0", await PutAsync(node, "2.0"));
    }

    [Theory]
    [InlineData(Led)]
    [InlineData(Leaderless)]
    public async Task Longest_sum_takes_puts_and_rejects_an_add_beyond_it(string table)
    {
        await using var node = await StartAsync(table);
        var least = $"-{_nines}.{_nines}";
        await PutAsync(node, "0");
        Assert.Equal(200, await AddAsync(node, least));

        Assert.Equal(409, await AddAsync(node, "-1"));
        Assert.Equal(least, await ReadAsync(node));
        Assert.Equal(_nines, await PutAsync(node, _nines));
        Assert.Equal(least, await PutAsync(node, least));
        Assert.Equal("1", await PutAsync(node, "1"));
    }

    [Fact]
    public async Task Row_made_anew_shows_no_zeros_of_the_removed_one()
    {
        await using var node = await StartAsync(Leaderless);
        await AddAsync(node, "1e-150");
        await node.SendAsync("DELETE", Row);

        await AddAsync(node, "1");

        Assert.Equal("1", await ReadAsync(node));
    }

    [Fact]
    public async Task Sites_that_pass_the_limit_together_show_it_and_take_a_put()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await TestSites.ShareAsync(Shared, eu, us);
        foreach (var (from, to) in new[] { (eu, us), (us, eu) })
        {
            await from.SetAsync(from == eu ? "eu" : "us", """{"n":0}""");
            await to.SeesAsync(from == eu ? "eu" : "us", """{"n":0}""");
        }

        await TestSites.CutAsync(eu, us);
        await PutAsync(eu, _nines);
        await PutAsync(us, "7.25");
        await TestSites.LinkAsync(eu, us);
        await us.SeesAsync("k", $$"""{"n":{{_nines}}}""");

        Assert.Equal("1", await PutAsync(us, "1"));
        await eu.SeesAsync("k", """{"n":1}""");
    }

    [Theory]
    [InlineData("1")]
    [InlineData("-0.1")]
    [InlineData("1000000000000000000000000000000000000000000000000000000000000000")]
    public async Task Number_too_long_for_a_restored_sum_stays_until_it_is_replaced(string start)
    {
        var number = start + _nines;
        await using var node = await StartAsync(Table(""",{"name":"n","type":"number"}"""));
        await PutAsync(node, number);
        await node.RedefineAsync("/v1/tables/t", Table(""));
        await node.WriteAsync(
            "PUT",
            "/v1/tables/t",
            Table(""",{"name":"n","type":"number","default":0,"merge":"sum"}""")
        );

        Assert.Equal(
            409,
            (await node.SendAsync("PATCH", Row, """{"other":1}""", "Content-Type: application/merge-patch+json")).Status
        );
        Assert.Equal(409, await AddAsync(node, "1"));
        Assert.Equal(number, await ReadAsync(node));
        var context = $"Raft-Resolve: {(await node.GetAsync(Row))["Raft-Context"]}";
        await node.WriteAsync("PUT", Row, """{"n":5}""", context);
        Assert.Equal(412, (await node.SendAsync("PUT", Row, """{"n":6}""", context)).Status);
        Assert.Equal(200, await AddAsync(node, "1"));
        Assert.Equal("6", await ReadAsync(node));

        static string Table(string column) =>
            $$"""{"leaderless":{},"conflicts":"merge","columns":[{{Other}}{{column}}]}""";
    }

    private static async Task<string> ReadAsync(TestNode node) =>
        (await node.GetAsync(Row)).Json.GetProperty("n").GetRawText();

    private static async Task<string> PutAsync(TestNode node, string number)
    {
        Assert.InRange((await node.SendAsync("PUT", Row, $$"""{"n":{{number}}}""")).Status, 200, 201);
        return await ReadAsync(node);
    }

    private static async Task<int> AddAsync(TestNode node, string by) =>
        (
            await node.SendAsync(
                "POST",
                "/v1/txn",
                $$"""{"then":[{"op":"add","table":"t","key":"k","column":"n","by":{{by}}}]}"""
            )
        ).Status;

    private static async Task<TestNode> StartAsync(string table)
    {
        var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t", table)).Status);
        return node;
    }
}
