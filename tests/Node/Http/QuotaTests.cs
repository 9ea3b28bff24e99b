using System.Text.Json;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Tables that may hold no more than so much, as a client meets them.</summary>
public sealed class QuotaTests
{
    /// <summary>verb, target, body: what would make the table too large</summary>
    public static TheoryData<string, string, string> TooMuch =>
        new()
        {
            { "PUT", "/v1/tables/t/rows/c", """{"n":1}""" },
            { "POST", "/v1/tables/t/rows", """{"n":1}""" },
            { "POST", "/v1/txn", """{"then":[{"op":"put","table":"t","key":"c","value":{"n":1}}]}""" },
            {
                "POST",
                "/v1/txn",
                """{"then":[{"op":"put","key":"x","value":"1"},{"op":"put","table":"t","key":"c","value":{"n":1}}]}"""
            },
            { "PUT", "/v1/tables/t/rows/c?ttl=30s", """{"n":1}""" },
        };

    [Theory, MemberData(nameof(TooMuch))]
    public async Task Write_beyond_the_quota_is_rejected_by_name_and_changes_nothing(
        string verb,
        string target,
        string body
    )
    {
        await using var node = await StartAsync("""{"columns":[{"name":"n","type":"number"}],"maxRows":2}""");
        var revision = node.Store.Applied.Revision;

        var answer = await node.SendAsync(verb, target, body, "Content-Type: application/json");

        Assert.Equal((507, "quota-exceeded", "not-applied"), (answer.Status, answer.Code, answer.Outcome));
        Assert.Equal(
            "table 't' may hold 2 rows (maxRows), and holds 2: this would make it 3",
            answer.Json.GetProperty("detail").GetString()
        );
        Assert.False(answer.Json.GetProperty("retryable").GetBoolean());
        Assert.Equal(revision, node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Write_that_fits_the_quota_or_makes_room_succeeds()
    {
        await using var node = await StartAsync(
            """{"columns":[{"name":"n","type":"number"}],"maxRows":2,"maxBytes":100}"""
        );

        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"n":7}""")).Status);
        Assert.Equal(
            507,
            (await node.SendAsync("PUT", "/v1/tables/t/rows/a", $$"""{"n":{{new string('1', 90)}}}""")).Status
        );
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t/rows/a")).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t/rows/c", """{"n":7}""")).Status);
    }

    [Fact]
    public async Task Rejection_repeats_under_its_key_and_quota_and_use_are_shown()
    {
        await using var node = await StartAsync("""{"maxRows":2,"maxBytes":1000}""");
        var first = await node.SendAsync("PUT", "/v1/tables/t/rows/c", """{"n":1}""", "Idempotency-Key: q");
        await node.SendAsync("DELETE", "/v1/tables/t/rows/a");
        var again = await node.SendAsync("PUT", "/v1/tables/t/rows/c", """{"n":1}""", "Idempotency-Key: q");
        Assert.Equal((507, 507, "true"), (first.Status, again.Status, again["Raft-Replayed"]));

        var definition = await node.GetAsync("/v1/tables/t");
        Assert.Equal(
            (2, 1000),
            (definition.Json.GetProperty("maxRows").GetInt64(), definition.Json.GetProperty("maxBytes").GetInt64())
        );
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/t", definition.Text)).Status);

        var list = (await node.GetAsync("/v1/tables")).Json.GetProperty("items").EnumerateArray().ToList();
        Assert.Equal([("kv", 0, 0), ("t", 1, 8)], list.Select(Use));
    }

    /// <summary>verb, target, body: what would make kv too large</summary>
    public static TheoryData<string, string, string> TooMuchForKv =>
        new()
        {
            { "PUT", "/v1/kv/c", "1" },
            { "PUT", "/v1/kv/c?ttl=30s", "1" },
            { "PUT", "/v1/tables/kv/rows/c", "1" },
            { "POST", "/v1/tables/kv/rows", "1" },
            { "POST", "/v1/txn", """{"then":[{"op":"put","key":"c","value":"1"}]}""" },
            { "POST", "/v1/txn", """{"then":[{"op":"add","key":"c"}]}""" },
        };

    [Theory, MemberData(nameof(TooMuchForKv))]
    public async Task Kv_has_a_quota_too_and_every_write_holds_to_it(string verb, string target, string body)
    {
        await using var node = await StartKvAsync("""{"maxRows":2}""");
        var revision = node.Store.Applied.Revision;

        var answer = await node.SendAsync(verb, target, body);

        Assert.Equal((507, "quota-exceeded", "not-applied"), (answer.Status, answer.Code, answer.Outcome));
        Assert.Equal(
            "table 'kv' may hold 2 rows (maxRows), and holds 2: this would make it 3",
            answer.Json.GetProperty("detail").GetString()
        );
        Assert.Equal(revision, node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Batch_holds_each_put_of_kv_to_the_quota_and_lets_deletes_through()
    {
        await using var node = await StartKvAsync("""{"maxRows":2}""");

        var answer = await node.SendAsync(
            "POST",
            "/v1/batch",
            """
            {"items":[{"op":"put","key":"c","value":"1"},{"op":"put","key":"a","value":"2"},{"op":"delete","key":"a"},
              {"op":"put","key":"c","value":"1"},{"then":[{"op":"put","key":"d","value":"1"}]},{"op":"put","key":"e","value":"1","idempotencyKey":"e"}]}
            """
        );

        Assert.Equal(
            [507, 200, 200, 201, 507, 507],
            answer.Json.GetProperty("items").EnumerateArray().Select(item => item.GetProperty("status").GetInt32())
        );
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/kv?all=true")).Status);
    }

    [Fact]
    public async Task Quota_of_kv_is_set_shown_changed_on_a_condition_and_removed()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(
            """{"name":"kv","builtIn":true,"key":"given","rows":0,"bytes":0}""",
            (await node.GetAsync("/v1/tables/kv")).Text
        );
        await node.SendAsync("PUT", "/v1/kv/a", "12");

        // kv was there before: this makes no table.
        var set = await node.SendAsync("PUT", "/v1/tables/kv", """{"name":"kv","maxRows":1,"maxBytes":null}""");
        Assert.Equal((200, """{"revision":2,"version":1}""", "\"2\""), (set.Status, set.Text, set["ETag"]));
        const string shown =
            """{"name":"kv","builtIn":true,"key":"given","maxRows":1,"rows":1,"bytes":3,"revision":2,"created":2,"version":1}""";
        var read = await node.GetAsync("/v1/tables/kv", "If-None-Match: \"2\"");
        // What it holds changes without a new definition, so there is no entity tag.
        Assert.Equal((200, shown, ""), (read.Status, read.Text, read["ETag"] ?? ""));
        Assert.Equal($$"""{"revision":2,"items":[{{shown}}]}""", (await node.GetAsync("/v1/tables")).Text);
        Assert.Equal(
            """{"revision":1,"items":[{"name":"kv","builtIn":true,"key":"given"}]}""",
            (await node.GetAsync("/v1/tables?rev=1")).Text
        );
        Assert.Equal(507, (await node.SendAsync("PUT", "/v1/kv/b", "1")).Status);
        Assert.Equal("""{"key":"given","maxRows":1}""", (await node.GetAsync("/v1/tables/$tables/rows/kv")).Text);
        Assert.Equal("12", (await node.GetAsync("/v1/tables/kv/rows/a")).Text);

        Assert.Equal(412, (await node.SendAsync("PUT", "/v1/tables/kv", "{}", "If-Match: \"1\"")).Status);
        Assert.Equal(412, (await node.SendAsync("PUT", "/v1/tables/kv", "{}", "If-None-Match: *")).Status);
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/kv", "{}", "If-Match: \"2\"")).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/kv/b", "1")).Status);
        Assert.Equal(
            """{"name":"kv","builtIn":true,"key":"given","rows":2,"bytes":5,"revision":3,"created":2,"version":2}""",
            (await node.GetAsync("/v1/tables/kv")).Text
        );
    }

    [Theory]
    [InlineData("""{"columns":[],"maxRows":1}""", "columns")]
    [InlineData("""{"maxRows":1,"key":"given"}""", "key")]
    [InlineData("""{"key":"revision"}""", "key")]
    [InlineData("""{"rows":1}""", "rows")]
    [InlineData("""{"maxRows":-1}""", "maxRows")]
    [InlineData("""{"name":"t"}""", "name")]
    [InlineData("[]", "body")]
    public async Task Of_kv_nothing_but_a_quota_can_be_defined(string definition, string field)
    {
        await using var node = await TestNode.LeaderAsync();
        var answer = await node.SendAsync("PUT", "/v1/tables/kv", definition);
        Assert.Equal((400, "malformed", field), (answer.Status, answer.Code, answer.Field));
        Assert.Equal(0, node.Store.Applied.Revision);
    }

    [Theory]
    [InlineData("""{"maxRows":-1}""", "maxRows")]
    [InlineData("""{"maxRows":1.5}""", "maxRows")]
    [InlineData("""{"maxRows":"2"}""", "maxRows")]
    [InlineData("""{"maxBytes":true}""", "maxBytes")]
    [InlineData("""{"maxrows":1}""", "maxrows")]
    [InlineData("""{"quota":1}""", "quota")]
    public async Task A_wrong_definition_is_named(string definition, string field)
    {
        await using var node = await TestNode.LeaderAsync();
        var answer = await node.SendAsync("PUT", "/v1/tables/t", definition);
        Assert.Equal((400, field), (answer.Status, answer.Field));
    }

    private static async Task<TestNode> StartAsync(string definition)
    {
        var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t", definition)).Status);
        await node.SendAsync("PUT", "/v1/tables/t/rows/a", """{"n":1}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/b", """{"n":2}""");
        return node;
    }

    /// <summary>kv with the rows a and b.</summary>
    private static async Task<TestNode> StartKvAsync(string definition)
    {
        var node = await TestNode.LeaderAsync();
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/kv", definition)).Status);
        await node.SendAsync("PUT", "/v1/kv/a", "1");
        await node.SendAsync("PUT", "/v1/kv/b", "1");
        return node;
    }

    private static (string?, long, long) Use(JsonElement table) =>
        (
            table.GetProperty("name").GetString(),
            table.GetProperty("rows").GetInt64(),
            table.GetProperty("bytes").GetInt64()
        );
}
