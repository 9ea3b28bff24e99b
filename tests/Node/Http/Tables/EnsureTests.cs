using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Http.Tables;

public sealed class EnsureTests
{
    private const string Ensure = $"{Table}/ensure";
    private const string Old = """ "columns":[{"name":"n","type":"number"}] """;
    private const string New = """
        "columns":[{"name":"n","type":"number","nullable":true},{"name":"paid","type":"boolean","default":false}]
        """;
    private const string Unique = """ "indexes":[{"name":"n","columns":["n"],"unique":true}] """;
    private const string Paid = """{"n":null,"paid":true}""";

    [Theory]
    [InlineData("")]
    [InlineData(""","leaderless":{"w":1}""")]
    [InlineData(""","leaderless":{"n":1,"partitions":2}""")]
    [InlineData(""","sites":["eu","us"],"conflicts":"home","home":{"":"eu"}""")]
    public async Task Older_instance_takes_nothing_from_a_newer_one(string settings)
    {
        await using var node = await StartAsync("eu");
        Assert.Equal("200 table-created t", await EnsureAsync(node, Old + settings, "?dry-run=true"));
        Assert.Equal("201 table-created t", await EnsureAsync(node, Old + settings));
        Assert.Equal("200 column-widened n, column-added paid", await EnsureAsync(node, New + settings));
        await node.SetAsync("a", Paid);
        var tag = (await node.GetAsync(Table))["ETag"];

        Assert.Equal("200 ", await EnsureAsync(node, Old + settings));
        Assert.Equal(
            409,
            (await node.SendAsync("PUT", Table, $$"""{"columns":[]{{settings}}}""", "If-Match: *")).Status
        );

        Assert.Equal(Paid, (await node.GetAsync($"{Table}/rows/a")).Text);
        await node.WriteAsync("PUT", Table, $$"""{"columns":[]{{settings}}}""", $"If-Match: {tag}");
    }

    [Fact]
    public async Task Instances_that_start_together_make_each_change_once()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            var starts = Enumerable
                .Range(0, 200)
                .Select(at =>
                    EnsureAsync(
                        at % 2 == 0 ? leader : follower,
                        $$"""
                        "columns":[{"name":"c{{at % 5}}","type":"number","default":0}],
                        "indexes":[{"name":"i{{at % 5}}","columns":["c{{at % 5}}"]}]
                        """
                    )
                );

            var answers = await Task.WhenAll(starts);

            Assert.Equal(199, answers.Count(answer => answer.StartsWith("200", StringComparison.Ordinal)));
            Assert.Equal(10, answers.Sum(answer => answer.Count('-')));
            Assert.Equal(10, leader.Store.Applied.Revision);
        }
    }

    [Theory]
    [InlineData(""" "columns":[{"name":"x","type":"any","nullable":true},{"name":"n","type":"string"}] """)]
    [InlineData(""" "columns":[{"name":"x","type":"string"}] """)]
    [InlineData(""" "columns":[{"name":"x","type":"string","default":"uuid"}] """)]
    [InlineData(""" "columns":[{"name":"n","type":"any"}] """)]
    [InlineData(""" "key":"revision" """)]
    [InlineData(""" "leaderless":{} """)]
    [InlineData(New + ""","indexes":[{"name":"n","columns":["paid"]}] """)]
    public async Task Contradiction_changes_nothing_and_a_dry_run_finds_it(string members)
    {
        await using var node = await TestNode.LeaderAsync();
        await EnsureAsync(node, $"{Old},{Unique}");
        await node.SetAsync("a", """{"n":1}""");

        Assert.Equal("409 not-applied", await EnsureAsync(node, members, "?dry-run=true"));
        Assert.Equal("409 not-applied", await EnsureAsync(node, members));
        Assert.Equal(3, node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Settings_without_a_wider_value_stay_and_are_named()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, $$"""{ {{New}},"maxRows":5,"maxBytes":900 }""");
        var other = New.Replace("false", "true", StringComparison.Ordinal) + ""","maxRows":9,"maxBytes":800""";

        Assert.Equal("200 quota-raised maxRows, table-protected t", await EnsureAsync(node, other));

        await node.WriteAsync("PUT", Table, (await node.GetAsync(Table)).Text);
        var again = (await node.SendAsync("POST", Ensure, $"{{{other}}}")).Json;
        Assert.Equal(
            """[] ["paid.default","maxBytes"]""",
            $"{again.GetProperty("changes")} {again.GetProperty("kept")}"
        );
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Dropped_or_omitted_column_returns_only_by_a_whole_definition(bool isDropped)
    {
        await using var node = await StartAsync("eu");
        await EnsureAsync(node, New);
        await node.SetAsync("a", Paid);
        await (
            isDropped
                ? node.WriteAsync("DELETE", $"{Table}/columns/paid")
                : node.RedefineAsync(Table, """{"columns":[{"name":"n","type":"number","nullable":true}]}""")
        );

        Assert.Equal("409 not-applied", await EnsureAsync(node, New, "?dry-run=true"));
        Assert.Equal("409 not-applied", await EnsureAsync(node, New));

        await node.WriteAsync("PUT", Table, $"{{{New}}}");
        Assert.Equal(Paid, (await node.GetAsync($"{Table}/rows/a")).Text);
        Assert.Equal("200 ", await EnsureAsync(node, New));
    }

    [Fact]
    public async Task Dropped_index_returns_only_if_it_is_created_on_its_own()
    {
        await using var node = await TestNode.LeaderAsync();
        await EnsureAsync(node, $"{Old},{Unique}");
        await node.WriteAsync("DELETE", $"{Table}/indexes/n");

        Assert.Equal("409 not-applied", await EnsureAsync(node, Unique));

        await node.IndexAsync("n", unique: true, "n");
        Assert.Equal("200 ", await EnsureAsync(node, Unique));
    }

    /// <summary>A table with more than 1,000 rows is dropped by another kind of entry.</summary>
    [Theory, InlineData(1), InlineData(1001)]
    public async Task Dropped_names_are_forgotten_with_their_table(int rows)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("POST", "/v1/tables/t2/ensure", $"{{{New}}}");
        await node.WriteAsync("DELETE", "/v1/tables/t2/columns/paid");
        await EnsureAsync(node, $"{New},{Unique}");
        await node.WriteAsync("DELETE", $"{Table}/indexes/n");
        await node.WriteAsync("DELETE", $"{Table}/columns/paid");
        await node.FillAsync("r", rows, static _ => "{}");

        var dropped = await node.SendAsync("DELETE", Table);

        Assert.Equal(rows, dropped.Json.GetProperty("rows").GetInt32());
        Assert.Equal("t2:column:paid"u8.ToArray(), Assert.Single(node.RowsOf(SystemTables.Dropped)).Key.ToArray());
        Assert.Equal("201 table-created t, index-created n", await EnsureAsync(node, $"{New},{Unique}"));
    }

    [Fact]
    public async Task New_table_ignores_the_stored_drops_of_an_earlier_one()
    {
        await using var node = await TestNode.LeaderAsync();
        await ProposeAsync(node, Dropped("t:column:paid"), Dropped("t:index:n"));

        Assert.Equal("201 table-created t, index-created n", await EnsureAsync(node, $"{Old},{Unique}"));
        Assert.Equal("200 column-widened n, column-added paid", await EnsureAsync(node, New));

        static Operation.Put Dropped(string key) =>
            new(SystemTables.Dropped, Encoding.UTF8.GetBytes(key), "{}"u8.ToArray(), SystemTables.ContentType);
    }

    [Theory]
    [InlineData("""{"name":"a","type":"any"}""", "a")]
    [InlineData("""{"name":"a","type":"string","nullable":true}""", "a")]
    [InlineData("""{"name":"a","type":"any","nullable":true},{"name":"b","type":"any"}""", "b")]
    [InlineData("""{"name":"b","type":"any","nullable":true}""", "a")]
    public async Task Table_that_was_never_ensured_is_narrowed_only_with_its_revision(string columns, string lost)
    {
        await using var node = await TestNode.LeaderAsync();
        var made = await node.SendAsync("PUT", Table, """{"columns":[{"name":"a","type":"any","nullable":true}]}""");
        var narrower = $$"""{"columns":[{{columns}}]}""";

        var blind = await node.SendAsync("PUT", Table, narrower);
        var ofAnyRevision = await node.SendAsync("PUT", Table, narrower, "If-Match: *");
        var deliberate = await node.SendAsync("PUT", Table, narrower, $"If-Match: {made["ETag"]}");

        Assert.Equal((409, 409, 200), (blind.Status, ofAnyRevision.Status, deliberate.Status));
        Assert.Contains($"would drop or narrow {lost}:", blind.Text, StringComparison.Ordinal);
    }

    [Theory, InlineData(""","format":"date-time" """, ""), InlineData("", ""","format":"date-time" """)]
    public async Task Other_format_is_named_in_either_order(string first, string second)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("POST", Ensure, $$"""{"columns":[{"name":"c","type":"string"{{first}}}]}""");

        var other = await node.SendAsync("POST", Ensure, $$"""{"columns":[{"name":"c","type":"string"{{second}}}]}""");

        Assert.Equal("""["c.format"]""", other.Json.GetProperty("kept").GetRawText());
    }

    [Fact]
    public async Task Failed_index_is_reported_everywhere_and_built_once_it_can_be()
    {
        await using var node = await TestNode.LeaderAsync();
        await EnsureAsync(node, Old);
        await node.FillAsync("r", 5, at => $$"""{"n":{{at % 3}}}""");

        Assert.Equal("409 not-applied", await EnsureAsync(node, Unique, "?dry-run=true"));
        Assert.Equal("409 applied", await EnsureAsync(node, Unique));
        Assert.Equal("409 not-applied", await EnsureAsync(node, Unique));

        var index = (await node.GetAsync($"{Table}/indexes/n?duplicates=true")).Json;
        Assert.Equal("""[["r0000","r0003"],["r0001","r0004"]]""", index.GetProperty("duplicateGroups").GetRawText());
        Assert.Equal(1, index.GetProperty("warnings").GetArrayLength());
        Assert.Equal("t/n", (await node.GetAsync("/v1/node")).Json.GetProperty("failedIndexes")[0].GetString());
        Assert.Contains(
            "raftcluster_failed_indexes 1",
            (await node.GetAsync("/metrics")).Text,
            StringComparison.Ordinal
        );
        await node.SetAsync("r0003", null);
        await node.SetAsync("r0004", null);
        Assert.Equal("200 index-rebuilt n", await EnsureAsync(node, Unique));
    }

    [Fact]
    public async Task Unfinished_build_is_not_reported_as_done()
    {
        await using var node = await TestNode.LeaderAsync();
        await EnsureAsync(node, Old);
        await node.FillAsync("r", 600, at => $$"""{"n":{{at}}}""");
        await node.IndexAsync("n", unique: true, "n");

        Assert.Equal("202 ", await EnsureAsync(node, Unique, "?dry-run=true"));
        await node.FinishAsync();
        Assert.Equal("200 ", await EnsureAsync(node, Unique));
    }

    [Fact]
    public async Task Other_site_gets_its_own_indexes_and_keeps_its_mark()
    {
        const string Sites = ""","sites":["eu","us"],"indexes":[{"name":"n","columns":["n"]}]""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync($$"""{ {{Old}},"sites":["eu","us"]}""", eu, us);

        Assert.Equal("200 table-protected t, index-created n", await EnsureAsync(us, Old + Sites));
        Assert.Equal("200 column-widened n, column-added paid", await EnsureAsync(us, New + Sites));
        await eu.WhenResponseAsync(
            "the owner has the column",
            Table,
            static table => table.Text.Contains("paid", StringComparison.Ordinal)
        );
        await EnsureAsync(eu, New + Sites);
        await eu.SetAsync("a", Paid);

        await us.SeesAsync("a", Paid);
        Assert.Equal("200 ", await EnsureAsync(us, New + Sites));
    }

    /// <summary>Returns the status, with the changes or the outcome.</summary>
    private static async Task<string> EnsureAsync(TestNode node, string members, string query = "")
    {
        var answer = await node.SendAsync("POST", Ensure + query, $"{{{members}}}");
        var said = answer.Json.TryGetProperty("changes", out var changes)
            ? changes.EnumerateArray().Select(change => $"{change.GetProperty("kind")} {change.GetProperty("name")}")
            : [answer.Outcome];
        return $"{answer.Status} {string.Join(", ", said)}";
    }
}
