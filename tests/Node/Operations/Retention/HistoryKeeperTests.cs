using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Operations.Retention;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Operations.Retention;

public sealed class HistoryKeeperTests
{
    [Fact]
    public async Task The_leader_drops_what_is_beyond_the_bound_and_the_node_removes_it()
    {
        await using var node = await TestNode.LeaderAsync();
        for (var value = 0; value < 10; value++)
        {
            await node.PutAsync("a", $"{value}");
        }

        var time = new QuickTime();
        await using var keeper = new HistoryRetention(
            new RetentionPolicy(null, 3),
            [],
            1000,
            node.Consensus,
            node.Store,
            time,
            NullLogger.Instance
        );

        await Eventually.HoldsAsync("the history is swept", () => keeper.Swept == 7);
        Assert.Equal(7, node.Store.Oldest());
        Assert.Equal(0, node.Store.SweepHistory(1000, TestContext.Current.CancellationToken));
        Assert.Equal("7", node.Store.Value("a", 8));
        Assert.Equal("9", node.Store.Value("a"));
    }

    [Fact]
    public async Task A_follower_leaves_the_bound_to_the_leader()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using var first = leader;
        await using var second = follower;
        for (var value = 0; value < 10; value++)
        {
            await leader.PutAsync("a", $"{value}");
        }

        var time = new QuickTime();
        await using var keeper = new HistoryRetention(
            new RetentionPolicy(null, 3),
            [],
            1000,
            follower.Consensus,
            follower.Store,
            time,
            NullLogger.Instance
        );

        await time.TicksAsync(20);
        Assert.Equal(0, follower.Store.Oldest());
        Assert.Equal(10, leader.Consensus.Proposed);
    }
}

file static class Histories
{
    public static long Oldest(this RowStore store)
    {
        using var view = store.Read();
        return view.OldestRevision;
    }
}
