using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>A node that has yet to hear that a table without a leader was made or dropped.</summary>
public sealed class LaggingNodeTests
{
    private const string Table = "/v1/tables/carts";
    private const string Row = Table + "/rows/42";

    private static readonly RowOutcome Dropped = new RowOutcome.TableDropped();

    [Fact]
    public async Task A_delete_does_not_look_for_the_row_in_the_log()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            await node.SendAsync("PUT", "/v1/tables/carts", """{"leaderless":{}}""");
            await node.SendAsync("PUT", "/v1/tables/carts/rows/42", "{}");
        };

        Assert.True(
            (await node.SendAsync("DELETE", "/v1/tables/carts/rows/42", null))
                .Json.GetProperty("retryable")
                .GetBoolean()
        );
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/carts/rows/42", null)).Status);
    }

    [Fact]
    public async Task Lagging_follower_lists_the_conflicts_of_a_new_table()
    {
        var pair = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.IsCutOff = true;
        await leader.SendAsync("PUT", Table, """{"leaderless":{},"conflicts":"record"}""");
        follower.Consensus.BeforeReadIndex = follower.Consensus.Reconnect;

        Assert.Equal(200, (await follower.GetAsync("/v1/conflicts?table=carts")).Status);
    }

    [Theory]
    [InlineData("PATCH", "?ttl=1h", null, 404)]
    [InlineData("PUT", "?ttl=2d", "{}", 201)]
    public async Task Lagging_follower_takes_the_forms_of_a_new_table(
        string method,
        string query,
        string? body,
        int status
    )
    {
        var pair = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.IsCutOff = true;
        await leader.SendAsync("PUT", Table, """{"leaderless":{}}""");
        follower.Consensus.BeforeReadIndex = follower.Consensus.Reconnect;

        Assert.Equal(status, (await follower.SendAsync(method, Row + query, body)).Status);
    }

    [Theory]
    [InlineData("Raft-Durability: quorum", 200, 404)]
    [InlineData("Idempotency-Key: once", 200, 404)]
    [InlineData("If-Match: *", 400, 200)]
    public async Task Delete_on_a_follower_with_the_dropped_table_reaches_the_copies(
        string header,
        int status,
        int statusOfRead
    )
    {
        var pair = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.ForwardsProposals = true;
        await leader.SendAsync("PUT", Table, "{}");
        Assert.Equal(404, (await follower.SendAsync("DELETE", Row)).Status);
        follower.Consensus.IsCutOff = true;
        await MakeAgainAsync(leader);

        Assert.Equal(status, (await follower.SendAsync("DELETE", Row, null, header)).Status);
        Assert.Equal(statusOfRead, (await leader.GetAsync(Row)).Status);
    }

    [Theory]
    [InlineData("Raft-Durability: quorum", 404)]
    [InlineData("If-Match: *", 412)]
    public async Task First_delete_of_an_absent_row_on_a_lagging_follower_is_no_replay(string header, int status)
    {
        var pair = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.ForwardsProposals = true;
        await leader.SendAsync("PUT", Table, "{}");
        await follower.GetAsync(Table);
        follower.Consensus.IsCutOff = true;
        await leader.SendAsync("PUT", "/v1/kv/other", "1");

        var first = await follower.SendAsync("DELETE", Row, null, "Idempotency-Key: once", header);
        var second = await follower.SendAsync("DELETE", Row, null, "Idempotency-Key: once", header);

        Assert.Equal((status, null), (first.Status, first["Raft-Replayed"]));
        Assert.Equal((status, "true"), (second.Status, second["Raft-Replayed"]));
    }

    [Fact]
    public async Task Node_told_of_a_drop_by_another_copy_serves_the_table_no_more()
    {
        await using var copies = TestCopies.Start(3);
        var (node, table, one) = (copies[3].Node, copies[3].Table, new RowOptions(W: 1, R: 1));
        var (key, cancellation) = ("42"u8.ToArray(), TestContext.Current.CancellationToken);
        copies[1].Drop();
        copies[2].Drop();

        Assert.Equal(
            Dropped,
            await node.Rows.WriteAsync(
                table,
                key,
                new RequestedWrite { Value = key },
                new RowOptions(Sloppy: true),
                cancellation
            )
        );
        Assert.Equal(
            Dropped,
            await node.Rows.WriteAsync(table, key, new RequestedWrite { Value = key }, one, cancellation)
        );
        Assert.Equal(Dropped, await node.Rows.ReadAsync(table, key, one, cancellation));
        Assert.Equal(
            Dropped,
            (await node.Pages.ReadAsync(table, KeyRange.All, descending: false, one, cancellation)).Refusal
        );
    }

    [Fact]
    public async Task Drop_is_done_only_when_no_majority_takes_writes()
    {
        await using var copies = TestCopies.Start(3);
        var (drops, table) = (copies[1].Node.Drops, copies[1].Table.Created);
        copies[2].IsAway = copies[3].IsAway = true;
        copies[1].Drop();
        using var soon = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
        Assert.False(await drops.WaitAsync(table, null, TimeSpan.Zero, soon.Token));

        var waiting = drops.WaitAsync(table, null, TimeSpan.Zero, TestContext.Current.CancellationToken);
        copies[2].IsAway = false;
        copies[2].Drop();

        Assert.True(await waiting);
    }

    [Fact]
    public async Task Write_on_a_follower_told_of_the_drop_reaches_the_new_table()
    {
        var pair = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        var created = (await leader.SendAsync("PUT", Table, """{"leaderless":{"w":1}}""")).Revision;
        await follower.GetAsync(Table);
        follower.Consensus.IsCutOff = true;
        await leader.SendAsync("DELETE", Table);
        await leader.SendAsync("PUT", Table, "{}");
        follower.Services.Get<LeaderlessNode>().Tables.RecordDropped(created);

        Assert.Equal(201, (await follower.SendAsync("PUT", Row, "{}")).Status);
        Assert.Equal(200, (await leader.GetAsync(Row)).Status);
    }

    [Fact]
    public async Task Range_delete_overtaken_by_the_definition_is_rejected()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { Wait = TimeSpan.FromMinutes(5) });
        node.Consensus.BeforeProposal = () =>
        {
            node.Consensus.BeforeProposal = null;
            return MakeAgainAsync(node);
        };

        Assert.Equal("method", (await node.SendAsync("DELETE", $"{Table}/rows?all=true")).Field);
    }

    [Fact]
    public async Task Read_at_a_revision_when_the_table_had_no_leader_is_rejected()
    {
        await using var node = await TestNode.LeaderAsync();
        var revision = (await node.SendAsync("PUT", Table, """{"leaderless":{}}""")).Revision;
        await node.SendAsync("DELETE", Table);

        Assert.Equal("rev", (await node.GetAsync($"{Row}?rev={revision}")).Field);
        Assert.Equal("rev", (await node.GetAsync($"{Table}/rows?rev={revision}")).Field);
    }

    private static async Task MakeAgainAsync(TestNode node)
    {
        await node.SendAsync("DELETE", Table);
        await node.SendAsync("PUT", Table, """{"leaderless":{}}""");
        Assert.Equal(201, (await node.SendAsync("PUT", Row, "{}")).Status);
    }
}
