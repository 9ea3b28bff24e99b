using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http.Rows;

public sealed class AppendTests
{
    [Fact]
    public async Task Append_makes_a_missing_row_and_adds_to_an_existing_one()
    {
        await using var node = await TestNode.LeaderAsync();

        var batch = await node.SendAsync(
            "POST",
            "/v1/batch",
            """{"items":[{"op":"append","key":"a","value":"x"},{"op":"append","key":"a","value64":"eQ=="}]}"""
        );
        var transaction = await node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"append","key":"a","value":"z"}]}"""
        );

        Assert.Equal(
            """{"revision":2,"items":[{"status":201,"revision":1,"version":1},{"status":200,"revision":2,"version":2}]}""",
            batch.Text
        );
        Assert.Equal(
            """{"succeeded":true,"revision":3,"results":[{"op":"append","revision":3,"version":3}]}""",
            transaction.Text
        );
        Assert.Equal("xyz", (await node.SendAsync("GET", "/v1/kv/a")).Text);
    }

    [Theory]
    [InlineData("""{"op":"append","key":"a","value":"345"}""", 413, "would have 5 bytes")]
    [InlineData("""{"op":"append","key":"a"}""", 400, "then[0].value")]
    [InlineData("""{"op":"append","table":"t","key":"a","value":"3"}""", 400, "append works only on kv")]
    [InlineData("""{"op":"append","key":"guarded/a","value":"3"}""", 412, "guarded by the lock")]
    public async Task Append_that_is_rejected_names_the_cause_and_changes_nothing(
        string operation,
        int status,
        string cause
    )
    {
        await using var node = await TestNode.LeaderAsync(options => options with { MaxValue = 4 });
        _ = await node.SendAsync("PUT", "/v1/kv/a", "12");
        _ = await node.SendAsync("PUT", "/v1/locks/l?ttl=1h&guard=guarded/");

        var answer = await node.SendAsync("POST", "/v1/txn", $$"""{"then":[{{operation}}]}""");

        Assert.Contains(cause, answer.Text, StringComparison.Ordinal);
        Assert.Equal((status, 2), (answer.Status, node.Store.Applied.Revision));
    }

    [Fact]
    public void Append_is_encoded_as_documented()
    {
        var append = new Operation.Append("kv", "a"u8.ToArray(), "xy"u8.ToArray(), "t", 256);

        var encoded = EntryCodec.EncodeTransaction(Transaction.Of(append));

        Assert.EndsWith(
            "2c" + "026b76" + "010061" + "0174" + "00010000" + "020000007879" + "0000",
            Convert.ToHexStringLower(encoded),
            StringComparison.Ordinal
        );
        Assert.Equal("append kv a (2 bytes)", append.Describe());
    }
}
