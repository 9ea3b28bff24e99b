namespace RaftCluster.Tests.Node.Http.Transactions;

/// <summary>
/// A transaction that only reads holds up no writes: it does not go through the log, and answers as if it did.
/// </summary>
public sealed class TransactionReadTests
{
    /// <summary>transaction, header</summary>
    public static TheoryData<string, string> Reads =>
        new()
        {
            { "{}", "Accept: */*" },
            {
                """{"then":[{"op":"get","key":"k/1"},{"op":"get","key":"none"},{"op":"get","table":"t","key":"r"}]}""",
                "Accept: */*"
            },
            {
                """{"then":[{"op":"range","prefix":"k/"},{"op":"range","prefix":"k/","limit":2},{"op":"range","prefix":"k/","limit":2,"keys":true,"order":"desc"}]}""",
                "Accept: */*"
            },
            {
                """{"then":[{"op":"range","prefix":"k/","count":true},{"op":"range","start":"k/1","end":"k/3","count":true},{"op":"range","prefix":"x","count":true}]}""",
                "Accept: */*"
            },
            {
                """{"if":[{"key":"k/1","version":1},{"key":"k/2","value":"2"}],"then":[{"op":"get","key":"k/2"}],"else":[{"op":"get","key":"k/3"}]}""",
                "Accept: */*"
            },
            {
                """{"if":[{"key":"k/1","exists":false}],"then":[{"op":"get","key":"k/2"}],"else":[{"op":"range","table":"t"}]}""",
                "Accept: */*"
            },
            {
                """{"if":[{"table":"t","key":"r","column":"n","value":1}],"then":[{"op":"get","table":"t","key":"r"}]}""",
                "Accept: */*"
            },
            { """{"then":[{"op":"get","table":"none","key":"r"}]}""", "Accept: */*" },
            { """{"then":[{"op":"get","key":"k/1"}]}""", "Raft-Fence: jobs;7" },
        };

    [Theory]
    [MemberData(nameof(Reads))]
    public async Task Read_says_the_same_as_through_the_log(string transaction, string header)
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        for (var at = 1; at <= 4; at++)
        {
            await leader.PutAsync($"k/{at}", $"{at}", "Raft-Wait: 20s");
        }

        await leader.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"n","type":"number"}]}""");
        await leader.SendAsync("PUT", "/v1/tables/t/rows/r", """{"n":1}""");

        // What has an idempotency key, and is as small, goes through the log.
        var logged = await TransactAsync(leader, transaction, header, "Idempotency-Key: one");
        var proposed = leader.Consensus.Proposed;
        var here = await TransactAsync(leader, transaction, header);
        var there = await TransactAsync(follower, transaction, header);

        Assert.Equal((logged.Status, logged.Text, logged.Revision), (here.Status, here.Text, here.Revision));
        Assert.Equal((logged.Status, logged.Text, logged.Revision), (there.Status, there.Text, there.Revision));
        Assert.Equal("n2", there["Raft-Node"]);
        Assert.Equal((proposed, 0), (leader.Consensus.Proposed, follower.Consensus.Proposed));
    }

    [Fact]
    public async Task A_large_one_stays_out_of_the_log_whatever_it_is_called()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.Do([
            .. Enumerable
                .Range(0, 3000)
                .Select(at => new RaftCluster.StateMachine.Command.Put(
                    "kv",
                    System.Text.Encoding.UTF8.GetBytes($"k/{at:d4}"),
                    default,
                    null,
                    RaftCluster.StateMachine.Precondition.None
                )),
        ]);
        var proposed = node.Consensus.Proposed;

        var answer = await TransactAsync(
            node,
            """{"then":[{"op":"range","prefix":"k/","count":true},{"op":"range","start":"k/0999","count":true}]}""",
            "Idempotency-Key: one"
        );

        Assert.Equal(
            """{"succeeded":true,"revision":3000,"results":[{"op":"range","count":3000,"more":false},{"op":"range","count":2001,"more":false}]}""",
            answer.Text
        );
        Assert.Equal(proposed, node.Consensus.Proposed);
    }

    [Fact]
    public async Task Read_shows_the_newest_rows_whatever_freshness_was_asked_for()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        follower.Consensus.IsCutOff = true;
        await leader.PutAsync("a", "new");

        var asked = TransactAsync(
            follower,
            """{"then":[{"op":"get","key":"a"}]}""",
            "Raft-Consistency: local",
            "Raft-Wait: 20s"
        );
        follower.Consensus.Reconnect();

        Assert.Equal(
            "new",
            (await asked).Json.GetProperty("results")[0].GetProperty("row").GetProperty("value").GetString()
        );
    }

    [Fact]
    public async Task Read_with_too_large_a_result_is_rejected_by_its_place()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("big", new string('x', 1 << 20));
        var get = """{"op":"get","key":"big"}""";

        var answer = await TransactAsync(node, $$"""{"then":[{{get}},{{get}},{{get}},{{get}}]}""");

        Assert.Equal(
            (413, "too-large", "not-applied", "then[3]"),
            (answer.Status, answer.Code, answer.Outcome, answer.Field)
        );
    }

    private static Task<Answer> TransactAsync(TestNode node, string transaction, params string[] headers) =>
        node.SendAsync("POST", "/v1/txn", transaction, [.. headers, "Content-Type: application/json"]);
}
