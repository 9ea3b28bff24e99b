using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>A placed table whose n was lowered, and whose partitions have not moved yet.</summary>
public sealed class LoweredCopiesTests
{
    [Theory]
    [InlineData(3, 2, 2)]
    [InlineData(3, 3, 1)]
    [InlineData(3, 1, 3)]
    [InlineData(2, 2, 1)]
    [InlineData(1, 1, 1)]
    public void Numbers_that_meet_among_n_meet_among_the_old_holders(int n, int w, int r)
    {
        var holders = new ReplicaSet(1, ["n1", "n2", "n3", "n4", "n5"], 0, ReplicaSet.MaskOfFirst(5));
        var options = new RowOptions(w, r, N: n);

        Assert.Equal(
            6,
            options.QuorumOf(holders, isWrite: true).Needed + options.QuorumOf(holders, isWrite: false).Needed
        );
    }

    [Fact]
    public async Task Two_old_holders_of_five_are_no_majority_of_three()
    {
        await using var cluster = await TestPlacement.StartAsync(5, 5, n: 5);
        await cluster[1].Node.Placement.PauseAsync(isPaused: true, TestContext.Current.CancellationToken);
        cluster.SetCopies(3);
        (cluster[3].IsAway, cluster[4].IsAway, cluster[5].IsAway) = (true, true, true);

        Assert.IsType<RowOutcome.TooFewReplicas>(await cluster[1].GetAsync("42", new RowOptions(R: 2)));
        Assert.IsType<RowOutcome.TooFewReplicas>(await cluster[1].PutAsync("42", "1", new RowOptions(W: 2)));
        Assert.IsType<RowOutcome.Absent>(await cluster[1].GetAsync("42", new RowOptions(R: 1)));
    }
}
