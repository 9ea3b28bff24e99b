using System.Security.Cryptography;
using System.Text;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Devices;

public sealed class UploadTests
{
    private const string Definition = """
        {"conflicts":"merge","columns":[{"name":"s","type":"string","nullable":true},
        {"name":"n","type":"number","merge":"sum"},{"name":"set","type":"array","merge":"set","default":[]},
        {"name":"at","type":"string","default":"now"}]}
        """;

    [Fact]
    public async Task Last_upload_is_replayed_and_all_but_the_next_are_out_of_step()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        await leader.SendAsync("PUT", "/v1/tables/t", Definition);
        var body = Upload(1, Write("a", Row("r", "null", """{"n":1}""")), Write("b", Row("x", "{}", """{"n":1}""")));
        var applied = await follower.SendAsync("POST", "/v1/uploads", body);
        await leader.PutAsync("other", "1");

        var replayed = await follower.SendAsync("POST", "/v1/uploads", body);

        Assert.Equal(
            """{"revision":2,"refused":[{"id":"b","code":"conflict","table":"t","key":"x","columns":[]}]}""",
            applied.Text
        );
        Assert.Equal(
            (applied.Text, null, "true"),
            (replayed.Text, applied["Raft-Replayed"], replayed["Raft-Replayed"])
        );
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(body)))[..32];
        foreach (var other in new[] { Upload(0), Upload(1), Upload(3) })
        {
            var refused = await follower.SendAsync("POST", "/v1/uploads", other);
            Assert.Equal((409, "out-of-step"), (refused.Status, refused.Code));
            Assert.Equal(
                (1, hash),
                (refused.Json.GetProperty("number").GetInt32(), refused.Json.GetProperty("hash").GetString())
            );
        }

        Assert.Equal(200, (await leader.SendAsync("POST", "/v1/uploads", Upload(2))).Status);
        Assert.Equal(1, (await leader.GetAsync("/v1/tables/t/rows/r")).Json.GetProperty("n").GetInt32());
        var metrics = (await leader.GetAsync("/metrics")).Text;
        Assert.Contains("raftcluster_upload_writes_total{outcome=\"applied\"} 1\n", metrics, StringComparison.Ordinal);
        Assert.Contains("raftcluster_upload_writes_total{outcome=\"conflict\"} 1\n", metrics, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Each_wrong_write_gets_its_code_and_blocks_no_other()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { MaxValue = 2000 });
        await node.SendAsync("PUT", "/v1/tables/t", Definition);
        await node.SendAsync("PUT", "/v1/tables/free", """{"leaderless":{}}""");
        await node.SendAsync("PUT", "/v1/tables/made", """{"key":"revision"}""");
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/locks/l?owner=me&ttl=1h&guard=g&guard-table=t")).Status);
        const string One = """{"n":1}""";
        (string Row, string Code)[] wrong =
        [
            (Row("r", "null", """{"n":"1"}"""), "malformed"),
            (Row("r", "null", """{"n":1,"x":1}"""), "malformed"),
            (Row("r", "null", "{}"), "malformed"),
            (Row("r", "null", "null"), "malformed"),
            (Row("r", "[]", One), "malformed"),
            (Row("", "null", One), "malformed"),
            (Row("half", "null", One), "malformed"),
            (Row("r", "null", One, "kv"), "malformed"),
            (Row("r", "null", One, "$devices"), "malformed"),
            (Row("r", "null", One, "free"), "malformed"),
            (Row("r", "null", One, "made"), "malformed"),
            (Row("r", "null", One, ""), "malformed"),
            (Row("r", "null", One, "none"), "table-absent"),
            (Row("r", "null", $$"""{"n":1,"s":"{{new string('x', 2000)}}"}"""), "too-large"),
            (Row("g1", "null", One), "fenced"),
        ];
        var writes = wrong.Select((one, at) => Write($"{at}", Row("half", "null", One), one.Row));

        var answer = await node.SendAsync(
            "POST",
            "/v1/uploads",
            Upload(1, [.. writes, Write("z", Row("z", "null", One))])
        );

        Assert.Equal(wrong.Select(one => one.Code), CodesOf(answer));
        var rows = (await node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items");
        Assert.Equal("z", Assert.Single(rows.EnumerateArray()).GetProperty("key").GetString());
    }

    [Fact]
    public async Task Upload_without_a_device_can_be_repeated_and_keeps_the_lease()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", Definition);
        await node.SendAsync("PUT", "/v1/tables/t/rows/r?ttl=1h", """{"n":1}""");
        var body = $$"""{"writes":[{{Write("a", Row("r", """{"n":1}""", """{"n":3}"""))}}]}""";

        var (first, second) = (
            await node.SendAsync("POST", "/v1/uploads", body),
            await node.SendAsync("POST", "/v1/uploads", body)
        );

        var row = await node.GetAsync("/v1/tables/t/rows/r");
        Assert.Equal((first.Text, 3), (second.Text, row.Json.GetProperty("n").GetInt32()));
        Assert.NotNull(row["Raft-Lease"]);
        Assert.Empty((await node.GetAsync("/v1/tables/$devices/rows")).Json.GetProperty("items").EnumerateArray());
    }

    [Theory]
    [InlineData("""{"writes":[],"number":1}""", "device")]
    [InlineData("""{"writes":[],"device":"d","number":-1}""", "number")]
    [InlineData("""{"writes":[{"rows":[]}]}""", "writes[0].id")]
    [InlineData("""{"writes":[{"id":"a","rows":[{"table":"t","key":"k"}]}]}""", "writes[0].rows[0].value")]
    public async Task Upload_of_a_wrong_form_is_rejected_whole_with_the_place(string body, string field)
    {
        await using var node = await TestNode.LeaderAsync();

        var refused = await node.SendAsync("POST", "/v1/uploads", body);

        Assert.Equal((400, field), (refused.Status, refused.Field));
    }

    [Fact]
    public async Task Upload_beyond_its_rows_or_bytes_is_rejected_whole()
    {
        await using var node = await TestNode.LeaderAsync();
        var rows = Enumerable.Range(0, 501).Select(at => Row($"{at}", "null", "{}")).ToArray();
        string[] bodies = [Upload(1, Write("a", rows), Write("b", rows)), Upload(1) + new string(' ', 4 << 20)];

        foreach (var body in bodies)
        {
            Assert.Equal("too-large", (await node.SendAsync("POST", "/v1/uploads", body, "Expect: 100-continue")).Code);
        }

        Assert.Equal(0, node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Plain_table_takes_merge_rules_and_its_puts_stay_as_they_are()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"n","type":"number"}]}""");
        const string Merged = """{"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}""";

        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/t", Merged)).Status);

        Assert.Equal("merge", (await node.GetAsync("/v1/tables/t")).Json.GetProperty("conflicts").GetString());
        await node.SendAsync("PUT", "/v1/tables/t/rows/r", """{"n":5}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/r", """{"n":2}""");
        Assert.Equal("""{"n":2}""", (await node.GetAsync("/v1/tables/t/rows/r")).Text);
        Assert.Equal(400, (await node.SendAsync("PUT", "/v1/tables/u", """{"conflicts":"record"}""")).Status);
    }

    internal static string Upload(int number, params string[] writes) =>
        $$"""{"device":"d","number":{{number}},"writes":[{{string.Join(',', writes)}}]}""";

    internal static string Write(string id, params string[] rows) =>
        $$"""{"id":"{{id}}","rows":[{{string.Join(',', rows)}}]}""";

    internal static string Row(string key, string seen, string value, string table = "t") =>
        $$"""{"table":"{{table}}","key":"{{key}}","base":{{seen}},"value":{{value}}}""";

    internal static IEnumerable<string> CodesOf(Answer answer) =>
        answer.Json.GetProperty("refused").EnumerateArray().Select(one => one.GetProperty("code").GetString()!);
}
