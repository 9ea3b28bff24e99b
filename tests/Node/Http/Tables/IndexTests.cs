using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using static RaftCluster.Tests.Node.Http.IndexedTable;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Secondary indexes: their life, uniqueness, and what they must not change.</summary>
public sealed class IndexTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Index_is_created_listed_read_and_dropped()
    {
        await using var node = await StartAsync();
        await node.FillAsync("r", 3, at => $$"""{"s":"x","n":{{-at}}}""");

        var created = await node.IndexAsync("i", unique: false, "s", "n");

        const string Body = """{"name":"i","columns":["s","n"],"unique":false,"state":"ready","rows":3,"bytes":62}""";
        Assert.Equal((201, Body), (created.Status, created.Text));
        Assert.Equal(200, (await node.IndexAsync("i", unique: false, "s", "n")).Status);
        Assert.Equal("table-conflict", (await node.IndexAsync("i", unique: true, "s", "n")).Code);
        Assert.Equal($$"""{"items":[{{Body}}]}""", (await node.GetAsync("/v1/tables/t/indexes")).Text);
        Assert.Equal("r0002 r0001 r0000", await node.KeysAsync("index=i"));
        var before = node.Store.Applied.Revision;

        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t/indexes/i")).Status);
        Assert.Equal("no-such-index", (await node.SendAsync("DELETE", "/v1/tables/t/indexes/i")).Code);
        Assert.Equal("no-such-index", (await node.GetAsync("/v1/tables/t/rows?index=i")).Code);
        Assert.Equal("r0002 r0001 r0000", await node.KeysAsync($"index=i&rev={before}"));
        using var rows = node.Store.Read();
        Assert.Equal(default, rows.SizeOf(TableIndex.Of(rows, "t", before)[0].Entries));
    }

    [Theory]
    [InlineData("where=u:eq:u7", 1)]
    [InlineData("where=u:eq:none", 0)]
    [InlineData("where=s:eq:x&where=n:eq:7.0", 1)]
    [InlineData("where=s:eq:x", 50)]
    [InlineData("index=i&where=s:eq:x&where=n:ge:10&where=n:lt:15", 5)]
    [InlineData("index=i&where=s:eq:x&order=desc&limit=3", 4)]
    [InlineData("index=i&prefix=r001", 10)]
    [InlineData("where=n:gt:7&count=true", 50)]
    public async Task List_says_how_many_rows_it_read(string query, int scanned)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("i", unique: false, "s", "n");
        await node.IndexAsync("u", unique: true, "u");
        await node.FillAsync("r", 50, at => $$"""{"s":"x","n":{{at}},"u":"u{{at}}"}""");

        Assert.Equal($"{scanned}", (await node.GetAsync($"/v1/tables/t/rows?{query}"))["Raft-Scanned"]);
    }

    [Fact]
    public async Task Long_list_ends_with_the_number_of_rows_that_it_read()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("i", unique: false, "n");
        await node.FillAsync("r", 300, at => $$"""{"n":{{-at}},"s":"{{new string('x', 2000)}}"}""");

        var all = await node.GetAsync("/v1/tables/t/rows?index=i");

        Assert.Equal(Enumerable.Range(0, 300).Reverse().Select(at => $"r{at:d4}"), all.Keys());
        Assert.Equal(300, all.Json.GetProperty("scanned").GetInt32());
    }

    [Fact]
    public async Task Unique_index_rejects_a_second_row_but_allows_nulls_and_swaps()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("u", unique: true, "u", "n");
        await node.RowAsync("first", """{"u":"x","n":1}""");
        await node.RowAsync("b", """{"u":"x","n":2}""");

        var second = await node.RowAsync("c", """{"u":"\u0078","n":10e-1}""");

        Assert.Equal((409, "unique-violation"), (second.Status, second.Code));
        Assert.Equal("u", second.Json.GetProperty("indexName").GetString());
        Assert.DoesNotContain("first", second.Text, StringComparison.Ordinal);
        Assert.Equal(
            409,
            (
                await node.SendAsync("PATCH", "/v1/tables/t/rows/b", """{"n":1}""", "Content-Type: application/json")
            ).Status
        );
        Assert.Equal(
            409,
            (await node.TransactAsync(PutOf("c", """{"u":"y","n":1}"""), PutOf("d", """{"u":"y","n":1}"""))).Status
        );
        Assert.Equal(200, (await node.TransactAsync(PutOf("c", """{"u":"x"}"""), PutOf("d", """{"u":"x"}"""))).Status);
        Assert.Equal(
            200,
            (await node.TransactAsync(PutOf("first", """{"u":"x","n":2}"""), PutOf("b", """{"u":"x","n":1}"""))).Status
        );
        Assert.Equal("c d b first", await node.KeysAsync("index=u"));
    }

    [Fact]
    public async Task Else_branch_of_a_large_range_delete_can_not_violate_an_index()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("u", unique: true, "u");
        await node.FillAsync("r", 1001, at => $$"""{"u":"{{at}}"}""");

        var answer = await node.SendAsync(
            "POST",
            "/v1/txn",
            $$"""
            {"if":[{"key":"none","exists":true}],"then":[{"op":"deleteRange","table":"t","prefix":"r"}],
             "else":[{{PutOf("x", """{"u":"7"}""")}}]}
            """
        );

        Assert.Equal("unique-violation", answer.Code);
    }

    [Fact]
    public async Task Upload_loses_only_the_write_that_violates_an_index()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("u", unique: true, "u");
        static string Write(string key, string value) =>
            $$$"""{"id":"{{{key}}}","rows":[{"table":"t","key":"{{{key}}}","value":{"u":"{{{value}}}"}}]}""";

        var body = $$"""{"writes":[{{Write("a", "x")}},{{Write("b", "x")}},{{Write("c", "y")}}]}""";
        var uploaded = await node.SendAsync("POST", "/v1/uploads", body);

        Assert.Contains("unique index 'u'", uploaded.Text, StringComparison.Ordinal);
        Assert.Equal("a c", await node.KeysAsync("index=u"));
    }

    [Fact]
    public async Task Build_goes_on_under_writes_and_a_new_builder_continues_it()
    {
        await using var node = await StartAsync();
        await node.FillAsync("r", 1200, at => $$"""{"u":"{{at}}"}""");
        Assert.Equal("building", (await node.IndexAsync("u", unique: true, "u")).Json.State());
        await using var first = new IndexBuilder(node.Services);
        await node.StopSortingAsync(first);

        await first.StepAsync(Cancellation);

        Assert.Equal(IndexBuilder.KeysPerStep, (await node.StateAsync("u")).GetProperty("rows").GetInt32());
        var early = await node.GetAsync("/v1/tables/t/rows?index=u");
        Assert.Equal((503, "index-not-ready"), (early.Status, early.Code));
        Assert.True(early.Json.GetProperty("retryable").GetBoolean());
        Assert.Equal("r1100", await node.KeysAsync("where=u:eq:1100"));

        // These come after the builder has read its keys, and before its step is applied.
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            await node.RowAsync("r0200", """{"u":"changed"}""");
            await node.RowAsync("r0200a", """{"u":"200"}""");
            await node.SendAsync("DELETE", "/v1/tables/t/rows/r0201");
        };
        await first.StepAsync(Cancellation);
        await node.FinishAsync();

        Assert.Equal("r0200a", await node.KeysAsync("index=u&where=u:eq:200"));
        await node.AssertVerifiedAsync("u");
    }

    [Theory, InlineData(3), InlineData(700)]
    public async Task Unique_build_that_meets_duplicates_fails_and_can_be_repeated(int count)
    {
        await using var node = await StartAsync();
        await node.FillAsync("r", count, at => $$"""{"u":"{{at}}"}""");
        await node.RowAsync("z", """{"u":"1"}""");

        await node.IndexAsync("u", unique: true, "u");
        await node.FinishAsync();

        var failed = await node.StateAsync("u");
        Assert.Equal(("failed", 0), (failed.State(), failed.GetProperty("rows").GetInt32()));
        Assert.Equal("""["r0001","z"]""", failed.GetProperty("duplicates").GetRawText());
        Assert.False((await node.GetAsync("/v1/tables/t/rows?index=u")).Json.GetProperty("retryable").GetBoolean());

        await node.SendAsync("DELETE", "/v1/tables/t/rows/z");
        Assert.Equal(200, (await node.IndexAsync("u", unique: true, "u")).Status);
        await node.FinishAsync();
        await node.AssertVerifiedAsync("u");
    }

    [Fact]
    public async Task Entries_that_a_large_delete_leaves_are_ignored_and_swept()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("u", unique: true, "u");
        await node.FillAsync("r", 1100, at => $$"""{"u":"{{at}}"}""");

        // A delete of the table's last rows would empty the index at once.
        await node.RowAsync("z", """{"u":"z"}""");
        await node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=r");
        await node.SendAsync("DELETE", "/v1/tables/t/rows/z");

        Assert.Equal(1100, (await node.StateAsync("u")).GetProperty("rows").GetInt32());
        Assert.Equal(201, (await node.RowAsync("a", """{"u":"5"}""")).Status);
        Assert.Equal(201, (await node.RowAsync("r0006", """{"u":"new"}""")).Status);
        Assert.Equal("a r0006", await node.KeysAsync("index=u"));
        Assert.EndsWith(
            ":2}",
            (await node.GetAsync("/v1/tables/t/rows?index=u&count=true")).Text,
            StringComparison.Ordinal
        );
        await node.FinishAsync();
        Assert.Equal(2, (await node.StateAsync("u")).GetProperty("rows").GetInt32());
        await node.AssertVerifiedAsync("u");
    }

    [Theory, InlineData(7, 1100), InlineData(8, 0)]
    public async Task Delete_of_all_rows_empties_the_index_from_entry_format_8(int format, int entries)
    {
        await using var node = await StartAsync();
        node.Consensus.EntryFormat = format;
        await node.IndexAsync("u", unique: true, "u");
        await node.FillAsync("r", 1100, at => $$"""{"u":"{{at}}"}""");

        await node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=r");

        Assert.Equal(entries, (await node.StateAsync("u")).GetProperty("rows").GetInt32());
        await node.RowAsync("a", """{"u":"5"}""");
        Assert.Equal("a", await node.KeysAsync("index=u"));
        await node.FinishAsync();
        await node.AssertVerifiedAsync("u");
    }

    [Theory, InlineData(2), InlineData(1100)]
    public async Task Dropped_table_takes_its_indexes_with_it(int count)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("u", unique: true, "u");
        await node.IndexAsync("n", unique: false, "n");
        await node.FillAsync("r", count, at => $$"""{"u":"{{at}}"}""");
        var before = node.Store.Applied.Revision;

        Assert.Equal(before + 1, (await node.SendAsync("DELETE", "/v1/tables/t")).Revision);
        await node.DefineAsync();

        Assert.Equal("""{"items":[]}""", (await node.GetAsync("/v1/tables/t/indexes")).Text);
        using var rows = node.Store.Read();
        Assert.All(TableIndex.Of(rows, "t", before), index => Assert.Equal(default, rows.SizeOf(index.Entries)));
    }

    [Theory]
    [InlineData("")]
    [InlineData(""",{"name":"x","type":"any","nullable":true}""")]
    public async Task Indexed_column_can_not_be_dropped_or_change_its_type(string changed)
    {
        await using var node = await StartAsync(""",{"name":"x","type":"number"}""");
        await node.IndexAsync("x", unique: false, "x");

        var rejected = await node.DefineAsync(changed);

        Assert.Equal(("table-conflict", "x"), (rejected.Code, rejected.Json.GetProperty("indexName").GetString()));
        Assert.Equal(200, (await node.DefineAsync(""",{"name":"x","type":"number","nullable":true}""")).Status);
        Assert.Equal("ready", (await node.StateAsync("x")).State());
    }

    [Fact]
    public async Task Index_fails_if_a_definition_without_its_column_gets_into_the_log()
    {
        await using var node = await StartAsync(""",{"name":"x","type":"number"}""");
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            await node.IndexAsync("x", unique: false, "x");
        };

        await node.DefineAsync();

        Assert.Contains("lacks the column 'x'", (await node.StateAsync("x")).GetProperty("error").GetString());
    }

    [Theory]
    [InlineData("""{}""", false, 409)]
    [InlineData("""{"columns":[{"name":"s","type":"string"}],"leaderless":{}}""", false, 409)]
    [InlineData("""{"columns":[{"name":"s","type":"string"}],"sites":["eu","us"]}""", true, 409)]
    [InlineData("""{"columns":[{"name":"s","type":"string"}],"sites":["eu","us"]}""", false, 201)]
    [InlineData("""{"columns":[{"name":"s","type":"array"}]}""", false, 400)]
    public async Task Kind_of_table_decides_which_indexes_it_can_have(string definition, bool unique, int status)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t", definition)).Status);

        Assert.Equal(status, (await node.IndexAsync("i", unique, "s")).Status);
    }

    [Fact]
    public async Task Table_with_a_unique_index_can_not_be_shared()
    {
        await using var node = await StartAsync();
        await node.SendAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        await node.IndexAsync("u", unique: true, "u");

        var shared = await node.SendAsync("PUT", "/v1/tables/t", $$"""{"columns":[{{Columns}}],"sites":["eu","us"]}""");

        Assert.Equal("table-conflict", shared.Code);
    }

    [Fact]
    public async Task Index_beyond_the_limit_of_a_table_is_rejected()
    {
        await using var node = await StartAsync();
        for (var at = 0; at < TableIndex.MaxPerTable; at++)
        {
            Assert.Equal(201, (await node.IndexAsync($"i{at}", unique: false, "s")).Status);
        }

        Assert.Equal("table-conflict", (await node.IndexAsync("more", unique: false, "s")).Code);
    }

    [Fact]
    public async Task Entries_count_in_the_memory_space_and_work_of_a_range_delete()
    {
        await using var node = await StartAsync();
        await node.FillAsync("r", 100, at => $$"""{"n":{{at}}}""");
        var delete = Transaction.Of(new Operation.DeleteRange("t", default, default));
        long[] Estimate()
        {
            using var rows = node.Store.Read();
            var (cost, work) = (new EntryCost(rows, long.MaxValue), new TransactionWork(rows));
            cost.Add(EntryReader.ReadStandalone(EntryCodec.EncodeTransaction(delete)));
            Assert.NotEmpty(work.Add(delete).ToList());
            return [rows.MemoryToRemove("t", KeyRange.All, isClearing: false, max: 1 << 20), cost.Bytes, work.Total];
        }

        var without = Estimate();
        await node.IndexAsync("n", unique: false, "n");

        Assert.All(without.Zip(Estimate()), pair => Assert.InRange(pair.Second, pair.First * 3 / 2, long.MaxValue));
        Assert.Equal((1, 0), (node.Store.IndexCountOf("t"), node.Store.IndexCountOf("kv")));
    }

    [Fact]
    public async Task Entries_count_in_the_memory_that_the_end_of_a_lease_takes()
    {
        await using var node = await StartAsync();
        var lease = (await node.RowAsync("a?ttl=1h", "{}")).Json.GetProperty("lease").GetInt64();
        var leases = new LargeLeases(node.Consensus, node.Store, budget: RemovalMemory.OfLeasedRow(1) * 2);
        await node.RowAsync($"b?lease={lease}", "{}");
        await leases.TrimAsync(lease, term: 0, Cancellation);
        Assert.Equal("a b", await node.KeysAsync(""));
        await node.IndexAsync("n", unique: false, "n");

        await leases.TrimAsync(lease, term: 0, Cancellation);

        Assert.Equal("b", await node.KeysAsync("index=n"));
    }

    [Fact]
    public async Task Verify_counts_the_entries_that_are_missing_or_extra()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("n", unique: false, "n");
        await node.FillAsync("r", 3, at => $$"""{"n":{{at}}}""");
        using var rows = node.Store.Read();
        var entries = TableIndex.Of(rows, "t", rows.Position.Revision)[0].Entries;
        var first = rows.Range(entries, KeyRange.All, rows.Position.Revision).First();

        node.Consensus.Do(
            new Command.Delete(entries, first.Key, Precondition.None),
            new Command.Put(entries, "x"u8.ToArray(), first.Value, null, Precondition.None),
            new Command.Put(entries, "y"u8.ToArray(), first.Value, null, Precondition.None)
        );

        var verified = await node.SendAsync("POST", "/v1/tables/t/indexes/n/verify");
        Assert.EndsWith("\"rows\":3,\"missing\":1,\"extra\":2}", verified.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Time_column_is_indexed_by_the_time_that_readers_see()
    {
        await using var node = await StartAsync(""",{"name":"at","type":"string","nullable":true}""");
        await node.RowAsync("old", """{"at":"yesterday"}""");
        await node.DefineAsync();
        await node.DefineAsync(""",{"name":"at","type":"string","format":"date-time","nullable":true}""");
        await node.RowAsync("a", """{"at":"2030-01-01T06:00:00-05:00"}""");
        await node.RowAsync("b", """{"at":"2030-01-01T10:30:00+01:00"}""");

        await node.IndexAsync("at", unique: false, "at");

        Assert.Equal("old b a", await node.KeysAsync("index=at"));
        Assert.Equal("a", await node.KeysAsync("index=at&where=at:gt:2030-01-01T10:00:00Z"));
        await node.AssertVerifiedAsync("at");
    }

    [Fact]
    public async Task Null_finds_that_text_in_a_column_that_can_not_be_null()
    {
        await using var node = await StartAsync(""",{"name":"x","type":"string"}""");
        await node.IndexAsync("x", unique: false, "x");

        await node.RowAsync("a", """{"x":"null"}""");

        Assert.Equal("a", await node.KeysAsync("where=x:eq:null"));
        Assert.Equal("a", await node.KeysAsync("where=x:ne:null"));
        Assert.Equal("", await node.KeysAsync("index=x&where=x:ge:null"));
    }

    [Fact]
    public async Task Long_values_with_one_beginning_stay_apart_in_filters_and_pages()
    {
        await using var node = await StartAsync();
        await node.IndexAsync("i", unique: true, "s", "u");
        var (text, key) = (new string('x', 300), new string('k', 1000));
        await node.FillAsync(key, 6, at => $$"""{"s":"{{text}}{{at}}"}""");
        var query = $"/v1/tables/t/rows?index=i&where=s:gt:{text}1&where=s:le:{text}4";

        var first = await node.GetAsync($"{query}&limit=2");
        var second = await node.GetAsync($"{query}&after={first.Json.GetProperty("next")}");

        Assert.Equal([$"{key}0002", $"{key}0003", $"{key}0004"], first.Keys().Concat(second.Keys()).Order());
        Assert.EndsWith(":3}", (await node.GetAsync($"{query}&count=true")).Text, StringComparison.Ordinal);
    }

    [Theory, InlineData("from=1"), InlineData("from=0"), InlineData("from=1&table=$indexes")]
    public async Task Feed_shows_nothing_of_indexes(string query)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("gone", unique: false, "s");
        await node.IndexAsync("kept", unique: false, "s");
        await node.RowAsync("a", """{"s":"x"}""");
        await node.SendAsync("DELETE", "/v1/tables/t/indexes/gone");

        var feed = await node.GetAsync($"/v1/changes?{query}&wait=1s", "Accept: application/json");

        Assert.DoesNotContain("\"$index", feed.Text, StringComparison.Ordinal);
        Assert.Equal(!query.Contains('$'), feed.Text.Contains("\"key\":\"a\"", StringComparison.Ordinal));
    }

    [Theory, InlineData("asc", "r0007 r0107", "r0207"), InlineData("desc", "r0207 r0107", "r0007")]
    public async Task Leading_column_finds_few_rows_in_the_order_of_their_keys(string order, string first, string rest)
    {
        await using var node = await StartAsync();
        await node.IndexAsync("i", unique: false, "s", "n");
        await node.FillAsync("r", 300, at => $$"""{"s":"s{{at % 100}}","n":{{-at}}}""");
        var query = $"where=s:eq:s7&order={order}&limit=2";

        var page = await node.GetAsync($"/v1/tables/t/rows?{query}");

        Assert.Equal((first, "3"), (string.Join(' ', page.Keys()), page["Raft-Scanned"]));
        Assert.Equal(rest, await node.KeysAsync($"{query}&after={page.Json.GetProperty("next")}"));
    }

    [Theory, InlineData(7, null), InlineData(8, "then[1]")]
    public async Task Violation_names_its_operation_from_entry_format_8(byte format, string? field)
    {
        await using var node = await StartAsync();
        node.Consensus.EntryFormat = format;
        await node.IndexAsync("u", unique: true, "u");
        await node.RowAsync("a", """{"u":"x"}""");

        var answer = await node.TransactAsync(PutOf("b", "{}"), PutOf("c", """{"u":"x"}"""), PutOf("d", "{}"));

        Assert.Equal(("unique-violation", field), (answer.Code, answer.Field));
    }

    [Theory, InlineData(""), InlineData("&index=at")]
    public async Task Date_in_a_filter_is_its_midnight_in_utc(string index)
    {
        await using var node = await StartAsync();
        await node.SendAsync("PUT", "/v1/tables/t/columns/at", """{"type":"string","format":"date-time"}""");
        await node.IndexAsync("at", unique: false, "at");
        await node.RowAsync("a", """{"at":"2027-03-01T00:59:59+01:00"}""");
        await node.RowAsync("b", """{"at":"2027-03-01T00:00:00Z"}""");

        Assert.Equal("b", await node.KeysAsync($"where=at:ge:2027-03-01{index}"));
        Assert.Equal(400, (await node.SendAsync("PUT", "/v1/tables/t/rows/c", """{"at":"2027-03-01"}""")).Status);
        Assert.Equal(400, (await node.GetAsync($"/v1/tables/t/rows?where=at:ge:2027-02-30{index}")).Status);
    }
}
