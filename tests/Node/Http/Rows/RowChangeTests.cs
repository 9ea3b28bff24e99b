using System.Globalization;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>Patches, steps, contexts and expiry of rows without a leader, as clients send them.</summary>
public sealed class RowChangeTests
{
    private const string Row = "/v1/tables/t/rows/a";
    private const string Json = "Content-Type: application/json";

    private const string Merged = """
        {"leaderless":{},"conflicts":"merge","columns":[{"name":"stock","type":"number","merge":"sum"},
        {"name":"tags","type":"array","merge":"set"},{"name":"sizes","type":"object","merge":"map"},
        {"name":"note","type":"string","nullable":true}]}
        """;

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Put_that_a_browser_repeats_makes_no_deleted_row_again(string rule)
    {
        const string Path = "/v1/tables/pages/rows/k";
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/pages", $$"""{"leaderless":{},"conflicts":"{{rule}}"}""");
        for (var round = 0; round < 2; round++)
        {
            var seen = await node.GetAsync(Path);
            var read = seen["ETag"]?.Trim('"') ?? seen["Raft-Tombstone"] ?? "0";
            var header = $"Idempotency-Repeat: maybe; revision={read}";
            Assert.Equal(201, (await node.SendAsync("PUT", Path, "{}", header)).Status);
            await node.SendAsync("DELETE", Path);

            Assert.Equal("unknown", (await node.SendAsync("PUT", Path, "{}", header)).Outcome);
            Assert.Equal(404, (await node.GetAsync(Path)).Status);
        }
    }

    [Fact]
    public async Task Steps_and_patches_change_only_what_they_name()
    {
        await using var node = await StartAsync(Merged);
        Assert.Equal(404, (await node.SendAsync("PATCH", Row, """{"note":"x"}""", Json)).Status);

        var made = await node.SendAsync(
            "PATCH",
            Row,
            """[{"op":"add","column":"stock","by":5},{"op":"addElement","column":"tags","value":1},{"op":"add","column":"stock"}]""",
            Json
        );
        Assert.Equal((201, "[5,6]"), (made.Status, made.Json.GetProperty("sums").GetRawText()));
        await node.SendAsync("PATCH", Row, """{"note":"x","sizes":{"s":{"n":1},"m":2}}""", Json);
        await node.SendAsync("PATCH", Row, """{"sizes":{"s":{"o":2},"m":null}}""", Json);
        await node.SendAsync(
            "PATCH",
            Row,
            """[{"op":"addElement","column":"tags","value":"b"},{"op":"removeElement","column":"tags","value":1.0}]""",
            Json
        );
        var added = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"add","table":"t","key":"a","column":"stock","by":-2}]}"""
        );

        Assert.Equal(4, added.Json.GetProperty("results")[0].GetProperty("value").GetInt32());
        Assert.Equal(
            """{"stock":4,"tags":["b"],"sizes":{"s":{"n":1,"o":2}},"note":"x"}""",
            (await node.GetAsync(Row)).Text
        );
    }

    [Theory, Long]
    [InlineData("""[]""", "body")]
    [InlineData("""[1]""", "[0]")]
    [InlineData("""[{"op":"inc","column":"stock"}]""", "[0].op")]
    [InlineData("""[{"op":"add"}]""", "[0].column")]
    [InlineData("""[{"op":"add","column":"note"}]""", "[0].column")]
    [InlineData("""[{"op":"add","column":"stock","by":"1"}]""", "[0].by")]
    [InlineData("""[{"op":"add","column":"stock","by":1e2000}]""", "[0].by")]
    [InlineData("""[{"op":"add","column":"stock"},{"op":"addElement","column":"tags"}]""", "[1].value")]
    [InlineData("""[{"op":"patch","value":{"stock":null}}]""", "[0].value.stock")]
    [InlineData("""{"stock":1e2000}""", "stock")]
    public async Task Wrong_steps_are_named_and_change_nothing(string body, string field)
    {
        await using var node = await StartAsync(Merged);
        var refused = await node.SendAsync("PATCH", Row, body, Json);

        Assert.Equal((400, field), (refused.Status, refused.Field));
        Assert.Equal(404, (await node.GetAsync(Row)).Status);
    }

    [Fact]
    public async Task Write_that_would_count_twice_is_not_repeated()
    {
        const string add = """[{"op":"add","column":"stock"}]""";
        await using var node = await StartAsync(Merged);
        Assert.Equal("Idempotency-Key", (await node.SendAsync("PATCH", Row, add, Json, "Idempotency-Key: k")).Field);
        Assert.Equal(
            201,
            (await node.SendAsync("PATCH", Row, add, Json, "Idempotency-Key: k", "Idempotency-Repeat: false")).Status
        );
        var context = $"Raft-Resolve: {(await node.GetAsync(Row))["Raft-Context"]}";

        Assert.Equal(
            "unknown",
            (await node.SendAsync("PATCH", Row, add, Json, "Idempotency-Key: k", "Idempotency-Repeat: true")).Outcome
        );
        Assert.Equal(
            "unknown",
            (await node.SendAsync("PUT", Row, Whole(2), context, "Idempotency-Repeat: true")).Outcome
        );
        Assert.Equal(400, (await node.SendAsync("PUT", Row, Whole(2), "Idempotency-Repeat: true; hedge")).Status);
        Assert.Equal(1, (await node.GetAsync(Row)).Json.GetProperty("stock").GetInt32());
        Assert.Equal(200, (await node.SendAsync("PUT", Row, Whole(2), "Idempotency-Repeat: true")).Status);
    }

    [Fact]
    public async Task Repeat_that_states_its_age_replaces_no_later_write()
    {
        await using var node = await StartAsync("""{"leaderless":{}}""");
        await node.SendAsync("PUT", Row, """{"n":2}""");

        var again = await node.SendAsync("PUT", Row, """{"n":1}""", "Idempotency-Repeat: true; age=3600000");

        Assert.Equal((504, "unknown"), (again.Status, again.Outcome));
        Assert.Equal("""{"n":2}""", (await node.GetAsync(Row)).Text);
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("""{"leaderless":{}}""")]
    public async Task Row_of_any_table_may_live_for_a_year(string definition)
    {
        await using var node = await StartAsync(definition);

        Assert.Equal(201, (await node.SendAsync("PUT", $"{Row}?ttl=365d", "{}")).Status);
        Assert.Equal("ttl", (await node.SendAsync("PUT", $"{Row}?ttl=366d", "{}")).Field);
    }

    [Fact]
    public async Task Drop_waits_for_the_replicas_though_the_leader_was_to_be_enough()
    {
        await using var node = await StartAsync("""{"leaderless":{}}""");

        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t", null, "Raft-Durability: leader")).Status);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2000)]
    public async Task Put_that_a_browser_sends_again_counts_once(int elements)
    {
        await using var node = await StartAsync(Merged);
        await node.SendAsync("PUT", Row, Whole(10, elements));
        string[] headers = [$"Raft-Resolve: {(await node.GetAsync(Row))["Raft-Context"]}", "Idempotency-Repeat: maybe"];

        Assert.Equal(200, (await node.SendAsync("PUT", Row, Whole(15, elements), headers)).Status);
        Assert.Equal(504, (await node.SendAsync("PUT", Row, Whole(15, elements), headers)).Status);
        await node.SendAsync("PATCH", Row, """[{"op":"add","column":"stock","by":-5}]""", Json);
        Assert.Equal("unknown", (await node.SendAsync("PUT", Row, Whole(15, elements), headers)).Outcome);
        Assert.Equal(10, (await node.GetAsync(Row)).Json.GetProperty("stock").GetInt32());
    }

    [Theory, Long]
    [InlineData("merge", "create", "PUT")]
    [InlineData("merge", "create from a 404", "PUT")]
    [InlineData("merge", "save", "PUT")]
    [InlineData("merge", "save", "DELETE")]
    [InlineData("merge", "delete", "PUT")]
    [InlineData("record", "create", "PUT")]
    [InlineData("record", "save", "PUT")]
    [InlineData("record", "save", "DELETE")]
    [InlineData("record", "delete", "PUT")]
    [InlineData("prompt", "create", "PUT")]
    public async Task Write_that_a_browser_sends_again_undoes_no_later_one(string rule, string mine, string theirs)
    {
        await using var node = await StartAsync($$"""{"leaderless":{},"conflicts":"{{rule}}"}""");
        await node.SendAsync("PUT", Row, """{"n":1}""");
        if (mine.StartsWith("create", StringComparison.Ordinal))
        {
            await node.SendAsync("DELETE", Row);
        }

        string[] headers =
            mine == "create"
                ? ["Idempotency-Repeat: maybe"]
                : ["Idempotency-Repeat: maybe", $"Raft-Resolve: {(await node.GetAsync(Row))["Raft-Context"]}"];
        var (verb, body) = mine == "delete" ? ("DELETE", null) : ("PUT", """{"n":2}""");
        Assert.InRange((await node.SendAsync(verb, Row, body, headers)).Status, 200, 201);
        await node.SendAsync(theirs, Row, theirs == "PUT" ? """{"n":3}""" : null);
        var before = await node.GetAsync(Row);

        var again = await node.SendAsync(verb, Row, body, headers);

        var after = await node.GetAsync(Row);
        Assert.Equal((504, "unknown"), (again.Status, again.Outcome));
        Assert.Equal(theirs == "PUT" ? before.Text : "absent", theirs == "PUT" ? after.Text : after.Code);
    }

    [Theory]
    [InlineData("POST", "/v1/tables/t/rows", "{}", 504)]
    [InlineData("DELETE", Row, null, 404)]
    public async Task Repeat_makes_no_second_row_and_denies_no_first_attempt(
        string verb,
        string target,
        string? body,
        int status
    )
    {
        await using var node = await StartAsync("""{"leaderless":{}}""");
        var answer = await node.SendAsync(verb, target, body, "Idempotency-Repeat: true");

        Assert.Equal((status, "unknown"), (answer.Status, answer.Outcome));
        Assert.Equal(0, (await node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items").GetArrayLength());
    }

    [Theory]
    [InlineData("", """[{"op":"add","column":"stock"}]""")]
    [InlineData("?ttl=1h", """{"stock":1}""")]
    public async Task Steps_and_a_body_with_a_ttl_say_that_they_need_no_leader(string query, string body)
    {
        await using var node = await StartAsync("{}");
        var refused = await node.SendAsync("PATCH", Row + query, body, Json);

        Assert.Equal(400, refused.Status);
        Assert.Contains("leaderless table", refused.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Read_of_a_missing_row_has_a_context_too()
    {
        await using var node = await StartAsync(Merged);
        var context = $"Raft-Resolve: {(await node.GetAsync(Row))["Raft-Context"]}";
        await node.SendAsync("PUT", Row, Whole(10), context);
        await node.SendAsync("PUT", Row, Whole(10), context);

        Assert.Equal(20, (await node.GetAsync(Row)).Json.GetProperty("stock").GetInt32());
        Assert.False((await node.SendAsync("DELETE", Row, null, context)).Json.GetProperty("deleted").GetBoolean());
        Assert.Equal(200, (await node.GetAsync(Row)).Status);
    }

    [Fact]
    public async Task Context_of_a_large_row_is_short_and_holds_while_it_is_unchanged()
    {
        await using var node = await StartAsync(Merged);
        await node.SendAsync("PUT", Row, Whole(10, elements: 2000));
        var context = $"Raft-Resolve: {(await node.GetAsync(Row))["Raft-Context"]}";

        Assert.InRange(context.Length, 0, 100);
        Assert.Equal(200, (await node.SendAsync("PUT", Row, Whole(9, elements: 1999), context)).Status);
        Assert.Equal(412, (await node.SendAsync("PUT", Row, Whole(9, elements: 2001), context)).Status);
        Assert.Equal(Whole(9, elements: 1999).Length, (await node.GetAsync(Row)).Text.Length);
    }

    [Fact]
    public async Task Row_without_columns_keeps_no_member_that_it_lost()
    {
        await using var node = await StartAsync("""{"leaderless":{},"conflicts":"merge"}""");
        for (var round = 0; round < 3; round++)
        {
            var members = Enumerable.Range(600 * round, 600).Select(member => $"\"{member}\":1");
            Assert.InRange((await node.SendAsync("PUT", Row, $"{{{string.Join(',', members)}}}")).Status, 200, 201);
        }

        Assert.Equal(600, (await node.GetAsync(Row)).Json.GetPropertyCount());
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Default_ttl_holds_unless_a_request_states_another(string rule)
    {
        await using var node = await StartAsync($$"""{"leaderless":{"ttl":"10h"},"conflicts":"{{rule}}"}""");
        Assert.Equal(
            "10h",
            (await node.GetAsync("/v1/tables/t")).Json.GetProperty("leaderless").GetProperty("ttl").GetString()
        );
        await node.SendAsync("PUT", Row, """{"v":1}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/b?ttl=never", """{"v":1}""");
        Assert.Equal(10, await HoursLeftAsync(node));
        var items = (await node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items");
        Assert.Equal([true, false], items.EnumerateArray().Select(item => item.TryGetProperty("ttlMs", out _)));

        Assert.Equal(200, (await node.SendAsync("PATCH", $"{Row}?ttl=2h")).Status);
        await node.SendAsync("PATCH", Row, """{"v":2}""", Json);
        Assert.Equal(2, await HoursLeftAsync(node));
        await node.SendAsync("PATCH", Row);
        Assert.Equal(10, await HoursLeftAsync(node));
        Assert.Equal(404, (await node.SendAsync("PATCH", "/v1/tables/t/rows/c?ttl=2h")).Status);
    }

    [Fact]
    public async Task Answers_tell_of_versions_that_a_write_leaves()
    {
        await using var node = await StartAsync("""{"leaderless":{},"conflicts":"record"}""");
        var first = $"Raft-Resolve: {(await node.SendAsync("PUT", Row, """{"v":1}"""))["Raft-Context"]}";

        Assert.Equal("1", (await node.SendAsync("PUT", Row, """{"v":2}"""))["Raft-Conflicts"]);
        Assert.Equal(
            1,
            (await node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items")[0].GetProperty("conflicts").GetInt32()
        );
        Assert.False((await node.SendAsync("DELETE", Row, null, first)).Json.GetProperty("deleted").GetBoolean());
        Assert.Equal("""{"v":2}""", (await node.GetAsync(Row)).Text);
        Assert.Equal("ttl", (await node.SendAsync("PATCH", Row)).Field);
    }

    private static string Whole(int stock, int elements = 0) =>
        $$"""{"stock":{{stock}},"tags":[{{string.Join(',', Enumerable.Range(0, elements))}}],"sizes":{},"note":null}""";

    private static async Task<double> HoursLeftAsync(TestNode node) =>
        Math.Round(
            TimeSpan
                .FromMilliseconds(long.Parse((await node.GetAsync(Row))["Raft-Ttl"]!, CultureInfo.InvariantCulture))
                .TotalHours
        );

    private static async Task<TestNode> StartAsync(string definition)
    {
        var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/t", definition)).Status);
        return node;
    }
}
