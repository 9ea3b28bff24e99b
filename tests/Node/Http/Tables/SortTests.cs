using System.Globalization;
using RaftCluster.Node.Api;
using static RaftCluster.Tests.Node.Http.IndexedTable;

namespace RaftCluster.Tests.Node.Http;

/// <summary>What a sort reads and holds, what it rejects, and rows with only some columns.</summary>
public sealed class SortTests
{
    private const string Table = "/v1/tables/t";
    private const string Rows = "/v1/tables/t/rows";

    [Fact]
    public async Task Types_sort_in_a_fixed_order_and_equal_values_by_key()
    {
        string[] values = ["{\"z\":1}", "{}", "[2]", "[1]", "\"1\"", "10", "9.0", "9", "true", "false", "null"];
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, "{}");
        await node.TransactAsync(values.Select((value, at) => PutOf($"{(char)('b' + at)}", $$"""{"v":{{value}} }""")));
        await node.TransactAsync(PutOf("a", "{}"), PutOf("m", "{}"));

        Assert.Equal("a l m k j h i g f d e b c", await node.KeysAsync("sort=v"));
        Assert.Equal("c b e d f g i h j k m l a", await node.KeysAsync("sort=v&order=desc"));
        Assert.Equal(400, (await node.GetAsync($"{Rows}?sort=-v")).Status);
    }

    [Theory]
    [InlineData("sort=n", "k0999 k0998", 3)]
    [InlineData("sort=n&order=desc", "k0000 k0001", 3)]
    [InlineData("sort=n&where=n:gt:500", "k0499 k0498", 3)]
    [InlineData("sort=u&where=b:eq:true", "k0000 k0002", 3)]
    [InlineData("sort=n&prefix=k000", "k0009 k0008", 10)]
    [InlineData("sort=s&where=n:in:[1,2,3,4]", "k0996 k0997", 4)]
    [InlineData("sort=s", "k0000 k0001", 1000)]
    public async Task Sort_reads_few_rows_if_an_index_or_a_prefix_fits(string query, string keys, int scanned)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        await node.IndexAsync("bu", unique: false, "b", "u");
        await node.FillAsync(
            "k",
            1000,
            at => $$"""{"n":{{1000 - at}},"u":"{{at:d4}}","b":{{(at % 2 == 0 ? "true" : "false")}} }"""
        );

        var page = await node.GetAsync($"{Rows}?{query}&limit=2");

        Assert.Equal((keys, scanned), (string.Join(' ', page.Keys()), ScannedBy(page)));
    }

    [Theory, InlineData("asc"), InlineData("desc")]
    public async Task Later_page_starts_at_its_place_among_equal_values(string order)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("b", unique: false, "b");
        await node.FillAsync("k", 1000, static _ => """{"b":true}""");
        var first = await node.GetAsync($"{Rows}?sort=b&order={order}&limit=500");

        var second = await node.GetAsync($"{Rows}?sort=b&order={order}&limit=1&after={NextOf(first)}");

        Assert.Equal(order == "asc" ? "k0500" : "k0499", Assert.Single(second.Keys()));
        Assert.InRange(ScannedBy(second), 2, 3);
    }

    [Fact]
    public async Task Long_values_shorten_the_page_but_do_not_lengthen_its_token()
    {
        const string Sorted = "l k j i h g f e d c b a";
        await using var node = await StartAsync();
        var beginning = new string('x', SortedPage.MaxBytes / 10);
        for (var at = 0; at < 12; at++)
        {
            await node.RowAsync($"{(char)('a' + at)}", $$"""{"s":"{{beginning}}{{99 - at}}"}""");
        }

        var first = await node.GetAsync($"{Rows}?sort=s&keys=true&limit=100");
        var rest = await node.KeysAsync($"sort=s&keys=true&limit=100&after={NextOf(first)}");
        var unpaged = await node.GetAsync($"{Rows}?sort=s&keys=true");

        Assert.Equal(Sorted, $"{string.Join(' ', first.Keys())} {rest}");
        Assert.InRange(NextOf(first).Length, 1, 64);
        Assert.Equal((413, "sort"), (unpaged.Status, unpaged.Field));

        await node.IndexAsync("s", unique: false, "s");
        await node.FinishAsync();
        Assert.Equal(Sorted, await node.KeysAsync("sort=s&keys=true"));
    }

    [Fact, Long]
    public async Task Sort_of_too_many_rows_is_rejected_unless_they_are_narrowed()
    {
        await using var node = await StartAsync();
        await node.FillAsync("k", SortPlan.MaxRows, static _ => "{}");
        await node.RowAsync("z", "{}");

        var all = await node.GetAsync($"{Rows}?sort=n&limit=1");

        Assert.Equal((413, "sort"), (all.Status, all.Field));
        Assert.Equal("k0000", await node.KeysAsync("sort=n&limit=1&prefix=k"));
    }

    [Theory]
    [InlineData("n,s", """{"n":1.10,"s":"a"}""")]
    [InlineData("big, absent", """{"big":9007199254740993.000000000000000001}""")]
    [InlineData("""["a,b"]""", """{"a,b":null}""")]
    [InlineData("o.y,s.y", """{"o":{"y":[1]}}""")]
    [InlineData("o.y,o", """{"o":{"x":0,"y":[1]}}""")]
    [InlineData("p.q", """{"p.q":2}""")]
    public async Task Chosen_columns_are_copied_exactly_in_the_order_of_their_names(string columns, string expected)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, "{}");
        await node.RowAsync(
            "k",
            """{"s":"a","n":1.10,"big":9007199254740993.000000000000000001,"a,b":null,"o":{"x":0,"y":[1]},"p.q":2}"""
        );

        Assert.Equal(expected, ValueOf(await node.GetAsync($"{Rows}?columns={Uri.EscapeDataString(columns)}")));
    }

    [Fact]
    public async Task Added_column_is_sorted_and_chosen_with_its_default_in_older_rows()
    {
        await using var node = await StartAsync();
        await node.RowAsync("old", "{}");
        await node.DefineAsync(""",{"name":"d","type":"number","default":2}""");
        await node.TransactAsync(PutOf("low", """{"d":1}"""), PutOf("high", """{"d":3}"""));

        Assert.Equal("low old high", await node.KeysAsync("sort=d"));
        Assert.Equal("""{"d":2}""", ValueOf(await node.GetAsync($"{Rows}?prefix=old&columns=d")));
    }

    [Theory]
    [InlineData(Rows + "?sort=nn", "sort", "not a column")]
    [InlineData(Rows + "?sort=nn&count=true", "sort", "not a column")]
    [InlineData(Rows + "?sort=-n", "sort", "order=desc")]
    [InlineData(Rows + "?sort=", "sort", "must name a column")]
    [InlineData(Rows + "?sort=n&index=n", "sort", "combined with index")]
    [InlineData(Rows + "?columns=n,nn", "columns", "not a column")]
    [InlineData(Rows + "?columns=n,", "columns", "must be names")]
    [InlineData(Rows + "?columns=%5B1%5D", "columns", "must be names")]
    [InlineData(Rows + "?columns=n&keys=true", "columns", "combined with keys")]
    [InlineData("/v1/kv?sort=n", "sort", "have no columns")]
    [InlineData("/v1/kv?columns=n", "columns", "have no columns")]
    public async Task Unfit_sort_or_columns_are_rejected_with_the_cause(string target, string field, string words)
    {
        await using var node = await StartAsync();

        var rejected = await node.GetAsync(target);

        Assert.Equal((400, field), (rejected.Status, rejected.Field));
        Assert.Contains(words, rejected.Text, StringComparison.Ordinal);
    }

    [Theory, InlineData("sort=s"), InlineData("sort=n&columns=n"), InlineData("keys=false")]
    public async Task Page_token_of_a_sort_fits_no_other_query(string other)
    {
        await using var node = await StartAsync();
        await node.FillAsync("k", 2, static _ => "{}");
        var first = await node.GetAsync($"{Rows}?sort=n&limit=1");

        var rejected = await node.GetAsync($"{Rows}?{other}&after={NextOf(first)}");

        Assert.Equal((400, "after"), (rejected.Status, rejected.Field));
    }

    [Fact]
    public async Task Leaderless_table_returns_chosen_columns_and_rejects_a_sort()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", Table, """{"leaderless":{}}""");
        await node.RowAsync("k", """{"a":1,"b":2}""");

        var sorted = await node.GetAsync($"{Rows}?sort=a");

        Assert.Equal("""{"b":2}""", ValueOf(await node.GetAsync($"{Rows}?columns=b")));
        Assert.Equal((400, "sort"), (sorted.Status, sorted.Field));
    }

    private static string NextOf(Answer page) => page.Json.GetProperty("next").GetString()!;

    private static int ScannedBy(Answer page) => int.Parse(page["Raft-Scanned"]!, CultureInfo.InvariantCulture);

    private static string ValueOf(Answer page)
    {
        Assert.True(page.Status == 200, page.Text);
        return page.Json.GetProperty("items")[0].GetProperty("value").GetRawText();
    }
}
