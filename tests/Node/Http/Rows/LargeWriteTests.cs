using RaftCluster.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>A large write is made cheap, or <c>--max-write-work</c> rejects it.</summary>
public sealed class LargeWriteTests
{
    private const string DeleteAll = """{"op":"deleteRange","prefix":"a"}""";
    private const string PutOne = """{"op":"put","key":"a0010","value":"new"}""";

    [Theory]
    [InlineData("/v1/txn", $$"""{"then":[{{DeleteAll}},{{PutOne}}]}""", "a0010")]
    [InlineData(
        "/v1/txn",
        $$"""{"if":[{"key":"b","exists":true}],"then":[],"else":[{{DeleteAll}},{{PutOne}}]}""",
        "a0010"
    )]
    [InlineData("/v1/batch", $$"""{"items":[{"then":[{{DeleteAll}},{{PutOne}}]}]}""", "a0010")]
    [InlineData(
        "/v3/kv/txn",
        """{"success":[{"request_delete_range":{"key":"YQ==","range_end":"Yg=="}},{"request_put":{"key":"Yg=="}}]}""",
        "b"
    )]
    public async Task Range_beside_a_put_is_cleared(string path, string body, string left)
    {
        await using var node = await StartAsync();
        node.Consensus.Do([.. Enumerable.Range(0, 1_200).Select(static at => Put($"a{at:d4}"))]);

        var done = await node.SendAsync("POST", path, body);

        Assert.Matches("\"deleted\": ?\"?1200", done.Text);
        Assert.Equal([left], node.Store.Keys(KeyRange.All));
        Assert.False(node.Store.IsSettled);
    }

    [Fact]
    public async Task Patches_of_long_rows_pass_alone_or_in_a_batch_but_not_together()
    {
        await using var node = await StartAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        var value = $$"""{"text":"{{new string('x', 40_000)}}"}""";
        node.Consensus.Do(Put("a", value, table: "t"), Put("b", value, table: "t"));
        var before = node.Store.Applied.Revision;

        var together = await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{Patch("a")}},{{Patch("b")}}]}""");
        Assert.Equal((413, before), (together.Status, node.Store.Applied.Revision));

        await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{Patch("a")}}]}""");
        await node.SendAsync("POST", "/v1/batch", $$"""{"items":[{{Patch("a")}},{{Patch("b")}}]}""");
        Assert.Equal(before + 3, node.Store.Applied.Revision);

        static string Patch(string key) => $$"""{"op":"patch","table":"t","value":{"n":1},"key":"{{key}}"}""";
    }

    [Fact]
    public async Task Lease_beyond_the_limit_takes_no_new_rows_and_can_be_revoked()
    {
        await using var node = await StartAsync();
        var puts = Enumerable
            .Range(0, 200)
            .Select(static at => new Operation.Put("kv", Bytes($"{at}"), default, null, new(1, 0)));
        node.Consensus.Apply(
            EntryCodec.EncodeTransaction(Transaction.Of([new Operation.GrantLease(86_400_000, null), .. puts]))
        );

        Assert.Equal(413, (await node.SendAsync("PUT", "/v1/kv/new?lease=1", "v")).Status);
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/kv/7?lease=1", "v")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/leases/1")).Status);
        Assert.Empty(node.Store.Keys(KeyRange.All));
    }

    [Fact]
    public async Task Small_range_beyond_the_limit_is_cleared_too()
    {
        await using var node = await StartAsync();
        node.Consensus.Do([.. Enumerable.Range(0, 200).Select(static at => Put($"a{at:d4}"))]);

        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/kv?prefix=a")).Status);
        Assert.Empty(node.Store.Keys(KeyRange.All));
    }

    [Fact]
    public async Task Upload_beyond_the_limit_is_rejected_unless_single_or_a_retry()
    {
        await using var unlimited = await TestNode.LeaderAsync();
        await unlimited.SendAsync("PUT", "/v1/tables/t", "{}");
        Assert.Equal(200, await UploadAsync(unlimited, number: 1, "a", "b"));
        await using var node = await TestNode.LeaderAsync(
            static options => options with { MaxWriteWork = 100 },
            prepare: next => next.Consensus.StartOn(unlimited.Consensus.CopyLog())
        );

        Assert.Equal(200, await UploadAsync(node, number: 1, "a", "b"));
        Assert.Equal(413, await UploadAsync(node, number: 2, "c", "d"));
        Assert.Equal(200, await UploadAsync(node, number: 2, "c"));
        Assert.Equal(3, (await node.GetAsync("/v1/tables/t/rows")).Json.GetProperty("items").GetArrayLength());

        static async Task<int> UploadAsync(TestNode to, int number, params string[] keys)
        {
            var value = $$"""{"text":"{{new string('x', 40_000)}}"}""";
            var writes = keys.Select(key =>
                $$"""{"id":"{{key}}","rows":[{"table":"t","value":{{value}},"key":"{{key}}"}]}"""
            );
            var body = $$"""{"device":"d","number":{{number}},"writes":[{{string.Join(',', writes)}}]}""";
            return (await to.SendAsync("POST", "/v1/uploads", body)).Status;
        }
    }

    private static Task<TestNode> StartAsync() =>
        TestNode.LeaderAsync(static options => options with { MaxWriteWork = 100 });
}
