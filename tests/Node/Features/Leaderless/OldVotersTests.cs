using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>n1 has lost its disk, and has replayed its log up to a time when it was the only voter.</summary>
public sealed class OldVotersTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Node_that_catches_up_counts_no_replicas_by_an_old_list()
    {
        await using var copies = TestCopies.Start(3);
        var current = await ReplayAsync(copies);

        Assert.IsType<RowOutcome.CatchingUp>(await copies[1].PutAsync("42", "1", new RowOptions(W: 2)));
        Assert.IsType<RowOutcome.CatchingUp>(await copies[1].GetAsync("42", new RowOptions(R: 2)));

        (copies[1].Current, copies[1].LostUpTo, copies[1].IsAway) = (current, copies[1].Store.Applied.Revision, false);
        Assert.Equal(3, Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1")).Replicas.Total);
    }

    [Fact]
    public async Task Sweeps_by_an_old_list_do_not_outdate_the_other_replicas()
    {
        await using var copies = TestCopies.Start(3);
        var current = await ReplayAsync(copies);
        for (var pass = 0; pass < 4; pass++)
        {
            await copies[1].Node.Sweep.RunAsync(Cancellation);
        }

        (copies[1].Current, copies[1].LostUpTo, copies[1].IsAway) = (current, copies[1].Store.Applied.Revision, false);

        var value = await copies[1].ValueAsync("kept");
        Assert.All(copies.Nodes, node => Assert.Null(node.Stopped));
        Assert.Equal("1", value);
    }

    [Fact]
    public async Task Rebuilt_node_with_a_complete_replica_keeps_serving()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("42", "1");

        copies[1].LostUpTo = long.MaxValue;

        Assert.Equal("1", await copies[1].ValueAsync("42"));
    }

    /// <returns>The voters that n1 has yet to reach.</returns>
    private static async Task<ReplicaNodes> ReplayAsync(TestCopies copies)
    {
        copies.SetVoters([1, 2, 3]);
        await copies[2].PutAsync("kept", "1", new RowOptions(W: 3));
        await copies[2].Node.Sweep.RunAsync(Cancellation);
        var (node, current) = (copies[1], copies[1].Current);
        await node.LoseDiskAsync();
        (node.Current, node.LostUpTo, node.IsAway) = (new ReplicaNodes(0, ["n1"], LocalIndex: 0), long.MaxValue, true);
        node.Begin();
        return current;
    }
}
