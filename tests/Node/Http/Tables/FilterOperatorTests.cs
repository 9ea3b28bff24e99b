using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>The operators in, prefix and contains, in lists, conditions and subscriptions.</summary>
public sealed class FilterOperatorTests
{
    private const string More = """
        ,{"name":"tags","type":"array","nullable":true},{"name":"x","type":"any","nullable":true},
        {"name":"at","type":"string","format":"date-time","nullable":true}
        """;

    private static readonly string[] _rows =
    [
        """{"s":"a,b","n":9007199254740993001,"tags":["red",5],"x":5,"at":"2027-03-01T00:00:00Z"}""",
        """{"s":"a:\"b\"","n":9007199254740993002,"tags":["reddish",null],"x":"5","at":"2027-04-01T10:00:00Z"}""",
        """{"s":"😀!","n":1.0,"tags":[{"k":1,"j":2},["red"]],"x":{"in":["red"]}}""",
        """{"s":"null","tags":[],"x":"red"}""",
        "{}",
    ];

    public static TheoryData<string, string> Matches =>
        new()
        {
            { """s:in:["a,b", "a:\"b\""]""", "0 1" },
            { """s:in:["😀!","\ud83d\ude00!","a"]""", "2" },
            { "s:in:[null]", "4" },
            { """s:in:["null"]""", "3" },
            { "s:in:[]", "" },
            { "n:in:[9007199254740993002,10e-1,1]", "1 2" },
            { "x:in:[5]", "0" },
            { """at:in:["2027-03-01","2027-04-01T12:00:00+02:00"]""", "0 1" },
            { "s:prefix:a", "0 1" },
            { "s:prefix:A", "" },
            { "s:prefix:a:\"", "1" },
            { "s:prefix:😀", "2" },
            { "s:prefix:null", "3" },
            { "s:prefix:", "0 1 2 3" },
            { "x:prefix:5", "1" },
            { "at:prefix:2027-04", "1" },
            { "tags:contains:red", "0" },
            { "tags:contains:5.0", "0" },
            { "tags:contains:\"5\"", "" },
            { "tags:contains:null", "1" },
            { """tags:contains:{"j":2,"k":1}""", "2" },
            { "x:contains:red", "" },
            { "x.in:contains:red", "2" },
        };

    [Theory, MemberData(nameof(Matches))]
    public async Task Filter_selects_the_same_rows_with_and_without_an_index(string filter, string expected)
    {
        await using var node = await StartAsync();
        Assert.Equal(expected, await node.KeysAsync(Query(filter)));

        foreach (var column in (string[])["s", "n", "at"])
        {
            Assert.Equal(201, (await node.IndexAsync(column, unique: column == "n", column)).Status);
        }

        Assert.Equal(expected, await node.KeysAsync(Query(filter)));
        var count = await node.GetAsync($"/v1/tables/t/rows?{Query(filter)}&count=true");
        Assert.Equal(expected.Count(char.IsDigit), count.Json.GetProperty("count").GetInt32());
    }

    [Theory]
    [InlineData("s:in:a,b", "is not a JSON array")]
    [InlineData("s:in:[a,b]", "is not a JSON array")]
    [InlineData("n:in:1", "is not a JSON array")]
    [InlineData("""n:in:[1,"2"]""", "has a value at index 1 that is a string")]
    [InlineData("n:prefix:1", "applies only to strings")]
    [InlineData("s:contains:a", "applies only to arrays")]
    public async Task Filter_that_does_not_fit_its_column_is_rejected(string filter, string reason)
    {
        await using var node = await StartAsync();

        var answer = await node.ExpectAsync(400, "GET", $"/v1/tables/t/rows?{Query(filter)}");

        Assert.Contains(reason, answer.Text, StringComparison.Ordinal);
    }

    [Theory, InlineData(Operands.MaxValues, 200), InlineData(Operands.MaxValues + 1, 400)]
    public async Task List_of_values_has_a_limit(int count, int status)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        var filter = $"n:in:[{string.Join(',', Enumerable.Range(0, count))}]";

        await node.ExpectAsync(status, "GET", $"/v1/tables/t/rows?{Query(filter)}");
    }

    [Theory]
    [InlineData("n:in:[7,3,7]", "", 600)]
    [InlineData("n:in:[7,3,7]", "&order=desc&prefix=r1", 200)]
    [InlineData("""u:in:["9","1","none"]""", "&limit=5", 2)]
    [InlineData("s:prefix:s12", "", 111)]
    [InlineData("s:prefix:s12", "&index=ns&where=n:in:[1,2]&order=desc", 23)]
    public async Task Index_reads_only_the_rows_that_match(string filter, string more, int matches)
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        await node.IndexAsync("ns", unique: false, "n", "s");
        await node.IndexAsync("s", unique: false, "s");
        await node.IndexAsync("u", unique: true, "u");
        await node.FillAsync("r", 3000, static at => $$"""{"n":{{at % 10}},"s":"s{{at}}","u":"{{at}}"}""");

        var page = await node.GetAsync($"/v1/tables/t/rows?{Query(filter)}{more}");

        Assert.Equal(matches, page.Keys().Count);
        Assert.Distinct(page.Keys());
        Assert.Equal($"{matches}", page["Raft-Scanned"]);
    }

    [Fact]
    public async Task Stale_entries_of_listed_values_hide_no_rows_between_them()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        await node.FillAsync("a", 200, static at => at % 2 == 0 ? """{"n":1}""" : """{"n":3}""");
        await node.RowAsync("b", """{"n":2}""");
        var cleared = KeyRange.Prefix(Entries.Bytes("a"));
        node.Consensus.Apply(EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), "t", cleared, default)));

        Assert.Equal("", await node.KeysAsync($"index=n&{Query("n:in:[1,3]")}"));
        Assert.Equal("b", await node.KeysAsync("index=n"));
    }

    [Theory]
    [InlineData("n", "in", "[1,9007199254740993001]", true)]
    [InlineData("n", "in", "[9007199254740993002]", false)]
    [InlineData("b", "in", "[true,null]", true)]
    [InlineData("at", "in", """["2027-03-01T01:00:00+01:00"]""", true)]
    [InlineData("s", "prefix", "\"a,\"", true)]
    [InlineData("u", "prefix", "\"\"", false)]
    [InlineData("tags", "contains", "5", true)]
    [InlineData("tags", "contains", "\"re\"", false)]
    public async Task Condition_tests_a_column(string column, string op, string value, bool holds)
    {
        await using var node = await StartAsync();

        var answer = await node.ExpectAsync(200, "POST", "/v1/txn", Guarded(column, op, value));

        Assert.Equal(holds, answer.Json.GetProperty("succeeded").GetBoolean());
    }

    [Theory]
    [InlineData(""" "column":"n","op":"in","value":1""", "if[0].value")]
    [InlineData(""" "column":"s","op":"prefix","value":null""", "if[0].value")]
    [InlineData(""" "column":"s","op":"contains","value":"a" """, "if[0].column")]
    [InlineData(""" "op":"in","revision":1""", "if[0].op")]
    public async Task Condition_that_does_not_fit_is_rejected(string members, string field)
    {
        await using var node = await StartAsync();

        var answer = await node.ExpectAsync(
            400,
            "POST",
            "/v1/txn",
            $$"""{"if":[{"table":"t","key":"0",{{members}}}]}"""
        );

        Assert.Equal(field, answer.Json.GetProperty("field").GetString());
    }

    [Fact]
    public async Task Subscription_delivers_only_the_rows_that_match()
    {
        await using var node = await IndexedTable.StartAsync(More);
        await node.SubscribeAsync("""{"table":"t","where":["n:in:[1,2]","s:prefix:a","tags:contains:red"]}""");

        await node.RowAsync("number", """{"n":3,"s":"ab","tags":["red"]}""");
        await node.RowAsync("text", """{"n":1,"s":"ba","tags":["red"]}""");
        await node.RowAsync("tag", """{"n":1,"s":"ab","tags":["blue"]}""");
        await node.RowAsync("all", """{"n":2,"s":"ab","tags":["blue","red"]}""");

        Assert.Equal("insert all", TestWorker.Show(Assert.Single(await node.DrainAsync(1))));
    }

    [Fact]
    public async Task Operators_are_not_stored_before_the_upgrade_is_finished()
    {
        await using var node = await StartAsync();
        node.Consensus.StateVersion = EntryFormats.Floor;

        Assert.Equal("2", await node.KeysAsync(Query("n:in:[1]")));
        await node.ExpectAsync(501, "POST", "/v1/txn", Guarded("n", "in", "[1]"));
        await node.ExpectAsync(501, "PUT", TestWorker.Path, """{"table":"t","where":["s:prefix:a"]}""");
    }

    private static string Query(string filter) => $"where={Uri.EscapeDataString(filter)}";

    private static string Guarded(string column, string op, string value) =>
        $$"""
            {"if":[{"table":"t","key":"0","column":"{{column}}","op":"{{op}}","value":{{value}}}],
             "then":[{"op":"put","key":"done","value":"yes"}]}
            """;

    private static async Task<TestNode> StartAsync()
    {
        var node = await IndexedTable.StartAsync(More);
        var written = await node.TransactAsync(_rows.Select(static (row, at) => IndexedTable.PutOf($"{at}", row)));
        Assert.True(written.Status == 200, written.Text);
        return node;
    }
}
