using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>A node that has caught up from an empty directory has lists of members from before it was added.</summary>
public sealed class ReplayedRemovalTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Member_whose_rows_fall_back_before_its_addition_stays()
    {
        await using var cluster = await TestCluster.StartAsync(nodes: 1);
        var without = await cluster.ChangeAsync(
            new MemberChange.Alter("n1") { Promotion = Promotion.Manual },
            Cancellation
        );
        await cluster["n1"].WaitForAppliedAsync(without.Index, Cancellation);
        var flushed = cluster.FolderOf("flushed");
        cluster.Rows("n1").Checkpoint(flushed);
        await cluster.JoinAsync("n2", Promotion.Never, Cancellation);
        await cluster.StopAsync("n2");
        Directory.Delete(cluster.FolderOf("n2"), recursive: true);
        await cluster.StartAsync("n2");
        await cluster.CountAsync();
        await cluster.StopAsync("n2");

        // A crash leaves the rows of the last flush, which was during the catch-up.
        var rows = Path.Combine(cluster.FolderOf("n2"), StorePointer.First.Folder);
        Directory.Delete(rows, recursive: true);
        Directory.Move(flushed, rows);
        await cluster.StartAsync("n2");

        Assert.False(cluster["n2"].Removed.IsCompleted);
        var written = await cluster["n1"].ProposeAsync(TestCluster.Put("k", "v"), Durability.Quorum, Cancellation);
        await cluster["n2"].WaitForAppliedAsync(Assert.IsType<Proposal.Done>(written).Index, Cancellation);
        Assert.False(cluster["n2"].Removed.IsCompleted);
    }

    [Fact]
    public async Task Emptied_member_exits_only_if_a_node_with_a_leader_says_so()
    {
        await using var cluster = await TestCluster.StartAsync(nodes: 3);
        var without = await cluster.ChangeAsync(
            new MemberChange.Alter("n1") { Promotion = Promotion.Manual },
            Cancellation
        );
        await cluster["n3"].WaitForAppliedAsync(without.Index, Cancellation);
        await cluster.StopAsync("n3");
        await cluster.JoinAsync("n4", Promotion.Never, Cancellation);
        foreach (var id in cluster.Running)
        {
            await cluster.StopAsync(id);
        }

        // n3 has missed the addition of n4, and has no leader that could tell it.
        Directory.Delete(cluster.FolderOf("n4"), recursive: true);
        await cluster.StartAsync("n3");
        var log = new LogLines();
        cluster.Logging = log.Factory;
        await cluster.StartAsync("n4");
        await log.WhenLoggedAsync("rejects this node");
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        await cluster.CountAsync();
        Assert.False(cluster["n4"].Removed.IsCompleted);

        await cluster.StopAsync("n4");
        await cluster.ChangeAsync(new MemberChange.Remove("n4"), Cancellation);
        Directory.Delete(cluster.FolderOf("n4"), recursive: true);
        await cluster.StartAsync("n4");
        Assert.Contains(
            "n4 was removed",
            await cluster["n4"].Removed.WaitAsync(Cancellation),
            StringComparison.Ordinal
        );
    }
}
