using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Subscriptions;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Input beyond what a log entry or a stored record can hold gets a clear error, never a 500.</summary>
public sealed class StorageLimitTests
{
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

        await node.ExpectAsync(400, "POST", "/v1/txn", get, "Idempotency-Key: k");
        await node.ExpectAsync(400, "POST", "/v1/txn", get);
        await node.ExpectAsync(400, "GET", $"/v1/tables/{Uri.EscapeDataString(name)}/rows");
        await node.ExpectAsync(400, "PUT", "/v1/tokens/a", $$"""{"role":"write","on":["{{name}}"]}""");
    }

    [Fact]
    public async Task Add_to_an_overlong_default_or_by_an_overlong_number_is_rejected()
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
    public async Task Subscription_pauses_if_a_new_column_type_breaks_its_long_filter()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.SubscribeAsync($$"""{"table":"t","where":["s:eq:{{new string('x', 4100)}}"]}""");

        await node.WriteAsync("PUT", $"{Table}/columns/s", """{"type":"number"}""");

        await node.AwaitStatusAsync("state", "paused");
        Assert.EndsWith("and resume it", (await node.StatusAsync()).Text("reason"), StringComparison.Ordinal);
        await node.ExpectAsync(409, "POST", $"{TestWorker.Path}/resume");
    }

    [Fact]
    public void Overlong_stored_error_is_truncated_at_a_character_boundary()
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

    [Fact]
    public async Task Put_in_the_other_branch_does_not_lower_the_cost_of_patches()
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
    public async Task Sharing_is_rejected_while_a_number_is_too_long_for_a_sum()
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
        Assert.Equal("3", (await node.ExpectAsync(200, "PUT", Table, Shared("0"))).Json.Text("version"));
    }

    [Fact]
    public async Task Sharded_table_is_rejected_after_the_revision_was_raised_too_high()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.ExpectAsync(200, "POST", "/v1/compact", $$"""{"revision":{{1L << 52}},"raise":true}""");

        var rejected = await node.ExpectAsync(400, "PUT", Table, """{"leaderless":{"n":1,"partitions":4}}""");

        Assert.Contains("revision was raised", rejected.Text, StringComparison.Ordinal);
    }
}
