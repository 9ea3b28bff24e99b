using System.Text;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>JSON is taken as editors and shells save it, and a value that is put as it is.</summary>
public sealed class SavedBodyTests
{
    /// <summary>Encoding, whether it has a byte-order mark, what the request says of it.</summary>
    public static TheoryData<string, bool, string> Saved =>
        new()
        {
            { "utf-8", true, "application/json" },
            { "utf-8", false, "application/json; charset=\"UTF-8\"" },
            { "utf-16", true, "application/json" },
            { "utf-16", false, "application/json; charset=utf-16" },
            { "utf-16BE", true, "application/x-www-form-urlencoded" },
            { "utf-16BE", false, "application/json; charset=utf-16be" },
            { "utf-32", true, "application/json" },
        };

    [Theory, Long]
    [MemberData(nameof(Saved))]
    public async Task Every_endpoint_reads_it(string name, bool isMarked, string type)
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        var encoding = Encoding.GetEncoding(name);
        foreach (
            var (verb, target, json, status) in ((string, string, string, int)[])
                [
                    ("PUT", "/v1/tables/t", """{"columns":[{"name":"n","type":"string"}]}""", 201),
                    ("PUT", "/v1/tables/t/rows/r", """{"n":"grün"}""", 201),
                    ("POST", "/v1/txn", """{"then":[{"op":"put","key":"a","value":"ü"}]}""", 200),
                    ("POST", "/v1/batch", """{"items":[{"op":"put","key":"b","value":"ü"}]}""", 200),
                    ("POST", "/v1/leases", """{"ttl":"10s","owner":"ü"}""", 201),
                ]
        )
        {
            byte[] body = [.. isMarked ? encoding.GetPreamble() : [], .. encoding.GetBytes(json)];

            var answer = await TestNode.SendAsync(
                follower.Http,
                verb,
                target,
                body,
                $"Content-Type: {type}",
                "Raft-Wait: 20s"
            );

            Assert.True(status == answer.Status, $"{verb} {target}: {answer.Text}");
        }

        Assert.Equal("""{"n":"grün"}""", (await leader.GetAsync("/v1/tables/t/rows/r")).Text);
        Assert.Equal("ü", (await leader.GetAsync("/v1/kv/a")).Text);
    }

    [Fact]
    public async Task Utf16_without_a_mark_or_a_charset_is_named_as_the_cause()
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await TestNode.SendAsync(node.Http, "PUT", "/v1/tables/t", Encoding.Unicode.GetBytes("{}"));

        Assert.Equal(400, answer.Status);
        Assert.Contains("UTF-16 without a byte-order mark", answer.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_value_keeps_its_mark()
    {
        await using var node = await TestNode.LeaderAsync();
        byte[] value = [0xEF, 0xBB, 0xBF, (byte)'{', (byte)'}'];

        await TestNode.SendAsync(node.Http, "PUT", "/v1/kv/a", value, "Content-Type: application/json");

        Assert.Equal(value, (await node.GetAsync("/v1/kv/a")).Bytes);
    }

    [Theory]
    [InlineData("POST", "/v1/cluster/leader", """{"to":"\ud800"}""", "to")]
    [InlineData(
        "PUT",
        "/v1/tables/t9",
        """{"columns":[{"name":"a","type":"string","default":"\ud83d"}]}""",
        "columns[0].default"
    )]
    [InlineData("POST", "/v1/compact", """{"olderThan":"\ud800"}""", "olderThan")]
    [InlineData("POST", "/v1/members", """{"id":"\ud800"}""", "body")]
    public async Task Half_a_character_is_rejected_by_its_place(string verb, string target, string body, string field)
    {
        await using var node = await TestNode.LeaderAsync();

        var answer = await node.SendAsync(verb, target, body, "Content-Type: application/json");

        Assert.Equal(
            (400, "malformed", "not-applied", field),
            (answer.Status, answer.Code, answer.Outcome, answer.Field)
        );
    }
}
