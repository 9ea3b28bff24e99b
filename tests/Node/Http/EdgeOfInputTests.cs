using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Subscriptions;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Requests at the limits of the encoders get their own response.</summary>
public sealed class EdgeOfInputTests
{
    private const string Key = "Idempotency-Key: k";
    private const string Table = "/v1/tables/t";
    private const string Row = $"{Table}/rows/r";

    [Theory]
    [InlineData('a', 128)]
    [InlineData('ä', 64)]
    public async Task Overlong_name_of_a_system_table_is_rejected(char letter, int count)
    {
        await using var node = await TestNode.LeaderAsync();
        var name = "$" + new string(letter, count);
        var get = $$"""{"then":[{"op":"get","table":"{{name}}","key":"a"}]}""";

        await node.ExpectAsync(400, "POST", "/v1/txn", get, Key);
        await node.ExpectAsync(400, "POST", "/v1/txn", get);
        await node.ExpectAsync(400, "GET", $"/v1/tables/{Uri.EscapeDataString(name)}/rows");
        await node.ExpectAsync(400, "PUT", "/v1/tokens/a", $$"""{"role":"write","on":["{{name}}"]}""");
    }

    [Fact]
    public async Task Add_to_a_long_default_fails_only_in_rows_that_show_it()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("old", "{}");
        await node.WriteAsync(
            "PUT",
            $"{Table}/columns/c",
            $$"""{"type":"any","default":"{{new string('x', 66_000)}}"}"""
        );
        await node.RowAsync("new", """{"c":1}""");

        Assert.Equal(409, (await node.TransactAsync("""{"op":"add","table":"t","key":"old","column":"c"}""")).Status);
        Assert.Equal(200, (await node.TransactAsync("""{"op":"add","table":"t","key":"new","column":"c"}""")).Status);
        Assert.Equal(
            400,
            (await node.TransactAsync($$"""{"op":"add","key":"a","by":{{new string('1', 66_000)}}}""")).Status
        );
    }

    [Fact]
    public async Task Write_on_too_many_tables_is_rejected()
    {
        await using var node = await IndexedTable.StartAsync();
        var stored = node.RowsOf(SystemTables.Tables)[0];
        var names = Enumerable.Range(0, Transaction.MaximumRequirements).Select(at => $"t{at}").ToList();
        await TestSites.ProposeAsync(
            node,
            [
                .. names.Select(name => new Operation.Put(
                    SystemTables.Tables,
                    System.Text.Encoding.UTF8.GetBytes(name),
                    stored.Value,
                    stored.ContentType
                )),
            ]
        );
        var conditions = string.Join(',', names.Select(name => $$"""{"table":"{{name}}","key":"a","exists":false}"""));
        string With(string op, string table) =>
            $$"""{"if":[{{conditions}}],"then":[{"op":"{{op}}","table":"{{table}}","key":"a"}]}""";

        await node.ExpectAsync(413, "POST", "/v1/txn", With("delete", "t"));
        await node.ExpectAsync(200, "POST", "/v1/txn", With("delete", "t0"));
        await node.ExpectAsync(200, "POST", "/v1/txn", With("get", "t"));
    }

    [Fact]
    public async Task Subscription_whose_long_filter_no_longer_fits_pauses()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.SubscribeAsync($$"""{"table":"t","where":["s:eq:{{new string('x', 4100)}}"]}""");

        await node.WriteAsync("PUT", $"{Table}/columns/s", """{"type":"number"}""");

        await node.AwaitStatusAsync("state", "paused");
        Assert.EndsWith("and resume it", (await node.StatusAsync()).Text("reason"), StringComparison.Ordinal);
        await node.ExpectAsync(409, "POST", $"{TestWorker.Path}/resume");
    }

    [Fact]
    public void Stored_message_is_cut_between_characters()
    {
        var failed = new Outcome.Failed(
            1,
            FailureKind.RowAbsent,
            Operation: 0,
            string.Concat(Enumerable.Repeat("😀", 20_000))
        );

        var stored = (Outcome.Failed)OutcomeCodec.Decode(OutcomeCodec.Encode(failed));

        Assert.Equal(failed.Detail[..(ushort.MaxValue / 4 * 2)], stored.Detail);
    }

    [Theory]
    [InlineData("PUT", "{}", 8)]
    [InlineData("PUT", "{}", 9)]
    [InlineData("DELETE", null, 8)]
    public async Task Resolution_and_plain_write_do_not_share_a_key(string verb, string? body, int version)
    {
        await using var node = await TestSites.StartAsync("eu");
        node.Consensus.StateVersion = version;
        await node.WriteAsync("PUT", Table, """{"sites":["eu","us"],"conflicts":"record"}""");
        var (earlier, context) = (await WriteAndReadContextAsync(), await WriteAndReadContextAsync());
        await node.ExpectAsync(200, verb, Row, body, Key, context);

        await node.ExpectAsync(422, verb, Row, body, Key);
        await node.ExpectAsync(422, verb, Row, body, Key, earlier);
        Assert.Equal("true", (await node.ExpectAsync(200, verb, Row, body, Key, context))["Raft-Replayed"]);
        context = await WriteAndReadContextAsync();
        await node.ExpectAsync(200, verb, Row, body, $"{Key}2");
        await node.ExpectAsync(422, verb, Row, body, $"{Key}2", context);

        async Task<string> WriteAndReadContextAsync()
        {
            await node.WriteAsync("PUT", Row, """{"a":1}""");
            return $"Raft-Resolve: {(await node.GetAsync($"{Row}?conflicts=true")).Json.Text("context")}";
        }
    }

    [Theory]
    [InlineData("prefix=")]
    [InlineData("prefix=a&end=a")]
    public async Task Ranges_that_differ_in_binary_bounds_do_not_share_a_key(string bound)
    {
        await using var node = await TestNode.LeaderAsync();
        var first = await node.ExpectAsync(200, "DELETE", $"/v1/kv?{bound}%FF", null, Key);

        await node.ExpectAsync(422, "DELETE", $"/v1/kv?{bound}%FE", null, Key);

        var retry = await node.ExpectAsync(200, "DELETE", $"/v1/kv?{bound}%FF", null, Key);
        Assert.Equal(("true", first.Revision), (retry["Raft-Replayed"], node.Store.Applied.Revision));
    }

    [Theory]
    [InlineData(9, "%FF", "%FE", "leader")]
    [InlineData(9, "%FF", "", "leader")]
    [InlineData(9, "", "%FF", "leader")]
    [InlineData(9, "%FF", "%FE", "quorum")]
    [InlineData(8, "%FF", "%FE", "quorum")]
    [InlineData(8, "", "%FF", "quorum")]
    public async Task Key_replays_only_its_own_bound(int version, string bound, string other, string durability)
    {
        const string Range = "/v1/kv?prefix=a&start=";
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.StateVersion = version;
        var first = await node.SendAsync("DELETE", Range + bound, null, Key, $"Raft-Durability: {durability}");
        Assert.True(first.Status < 300, first.Text);
        node.Consensus.StateVersion = 9;

        await node.ExpectAsync(422, "DELETE", Range + other, null, Key);

        Assert.Equal("true", (await node.ExpectAsync(200, "DELETE", Range + bound, null, Key))["Raft-Replayed"]);
    }

    [Fact]
    public async Task Outcome_without_a_variant_is_replayed_as_in_earlier_releases()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.Answer = bytes =>
            bytes.Span.IndexOf("\vk"u8) < 0 ? null : new RaftCluster.Node.Consensus.Proposal.NotLeader();
        await node.ExpectAsync(200, "DELETE", "/v1/kv?prefix=%FF", null, Key);

        var retry = await node.ExpectAsync(200, "DELETE", "/v1/kv?prefix=%FF", null, Key);

        Assert.Equal("true", retry["Raft-Replayed"]);
    }

    [Fact]
    public async Task Definition_of_an_index_is_replayed_although_it_merges()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.WriteAsync("PUT", $"{Table}/indexes/i", """{"columns":["n"]}""", Key);

        var retry = await node.SendAsync("PUT", $"{Table}/indexes/i", """{"columns":["n"]}""", Key);

        Assert.Equal("true", retry["Raft-Replayed"]);
    }

    [Fact]
    public async Task Put_that_may_not_run_hides_no_work()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("r", $$"""{"s":"{{new string('x', 900_000)}}"}""");
        var patches = string.Join(
            ',',
            Enumerable.Repeat("""{"op":"patch","table":"t","key":"r","value":{"n":1}}""", 400)
        );

        await node.ExpectAsync(
            413,
            "POST",
            "/v1/txn",
            $$"""{"if":[{"key":"a","exists":true}],"then":[{{IndexedTable.PutOf("r", "{}")}}],"else":[{{patches}}]}"""
        );
        await node.ExpectAsync(
            200,
            "POST",
            "/v1/txn",
            $$"""{"then":[{{IndexedTable.PutOf("r", "{}")}},{{patches}}]}"""
        );
    }

    [Fact]
    public async Task Number_beyond_a_sum_keeps_its_table_from_being_shared()
    {
        await using var node = await TestSites.StartAsync("eu");
        var number = "0." + new string('1', 1001);
        await node.WriteAsync("PUT", Table, """{"columns":[{"name":"n","type":"number"}]}""");
        await node.WriteAsync("PUT", Row, $$"""{"n":{{number}}}""");
        static string Shared(string initial) =>
            $$"""{"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum","default":{{initial}}}]}""";

        var rejected = await node.ExpectAsync(409, "PUT", Table, Shared("0"));

        Assert.EndsWith("the row 'r' does not fit", rejected.Json.Text("detail"), StringComparison.Ordinal);
        await node.WriteAsync("PUT", Row, """{"n":1}""");
        await node.ExpectAsync(409, "PUT", Table, Shared(number));
        Assert.Equal("2", (await node.ExpectAsync(200, "PUT", Table, Shared("0"))).Json.Text("version"));
    }

    [Fact]
    public async Task Placed_table_after_a_high_raise_is_rejected_for_that()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.ExpectAsync(200, "POST", "/v1/compact", $$"""{"revision":{{1L << 52}},"raise":true}""");

        var rejected = await node.ExpectAsync(400, "PUT", Table, """{"leaderless":{"n":1,"partitions":4}}""");

        Assert.Contains("revision was raised", rejected.Text, StringComparison.Ordinal);
    }
}
