using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>Who may stand by an operator's will, and a leader whose process ends.</summary>
public sealed class OperatorTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task With_manual_failover_nobody_stands_until_one_is_told_to()
    {
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n2", Cancellation);
        var leader = await cluster.LeaderAsync(Cancellation);
        Assert.Equal("n2", leader.Status.Self.Id);
        await DoneAsync(leader, "a");
        Assert.Contains(
            "n2 is the leader",
            Assert.IsType<LeadershipResult.Rejected>(await cluster["n3"].FailOverAsync(Cancellation)).Why,
            StringComparison.Ordinal
        );

        // Without what n2 acknowledged, n3 could not be elected by n1, which may have it alone.
        await cluster["n3"].WaitForRevisionAsync(1, Cancellation);
        var terms = cluster.Nodes.Max(node => node.Status.Term);
        await cluster.StopAsync("n2");
        foreach (var node in cluster.Nodes)
        {
            // They find out that it is gone, and leave it at that.
            while (node.Status.Leader is { } gone)
            {
                await node.WaitForChangeAsync(gone, TimeSpan.FromMilliseconds(50), Cancellation);
            }
        }

        Assert.All(cluster.Nodes, node => Assert.Equal((Role.Follower, terms), (node.Status.Role, node.Status.Term)));
        Assert.IsType<LeadershipResult.Done>(await cluster["n3"].FailOverAsync(Cancellation));
        await cluster["n3"].WaitForRevisionAsync(1, Cancellation);
        await DoneAsync(cluster["n3"], "b");
    }

    [Fact]
    public async Task Without_a_leader_only_a_majority_with_no_newer_entry_confirms_access()
    {
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);
        await DoneAsync(cluster["n1"], "a");
        await cluster["n3"].WaitForRevisionAsync(1, Cancellation);
        await cluster.StopAsync("n3");
        await DoneAsync(cluster["n1"], "b");
        await cluster["n2"].WaitForRevisionAsync(2, Cancellation);
        await cluster.StopAsync("n1");
        Assert.False(await cluster["n2"].ConfirmAccessAsync(Cancellation));

        await cluster.StartAsync("n3");

        await Eventually.HoldsAsync("n3 agrees with n2", () => cluster["n2"].ConfirmAccessAsync(Cancellation));
        Assert.False(await cluster["n3"].ConfirmAccessAsync(Cancellation));
        Assert.All(cluster.Nodes, node => Assert.Equal(Role.Follower, node.Status.Role));
    }

    [Fact]
    public async Task With_manual_failover_a_leader_can_hand_over()
    {
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);

        Assert.IsType<LeadershipResult.Done>(await cluster["n1"].HandOverAsync("n3", Cancellation));

        await DoneAsync(cluster["n3"], "a");
    }

    [Fact]
    public async Task A_node_that_is_told_to_stand_and_is_behind_is_not_elected()
    {
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);
        await cluster.StopAsync("n3");
        await DoneAsync(cluster["n1"], "a");
        await cluster.StopAsync("n1");
        await cluster.StartAsync("n3");

        // Every attempt must be rejected. One that ends before n2 has responded can't name the reason yet.
        LeadershipResult.Rejected refused;
        do
        {
            Cancellation.ThrowIfCancellationRequested();
            using var soon = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
            soon.CancelAfter(TimeSpan.FromSeconds(3));
            refused = Assert.IsType<LeadershipResult.Rejected>(await cluster["n3"].FailOverAsync(soon.Token));
        } while (!refused.Why.Contains("n2 disagrees", StringComparison.Ordinal));

        Assert.IsType<LeadershipResult.Done>(await cluster["n2"].FailOverAsync(Cancellation));
        await cluster["n3"].WaitForRevisionAsync(1, Cancellation);
    }

    [Fact]
    public async Task Drained_leader_hands_over_and_does_not_lead_until_undrained()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync(Cancellation);
        var id = leader.Status.Self.Id;

        var done = Assert.IsType<LeadershipResult.Done>(await leader.DrainAsync(drained: true, Cancellation));

        Assert.NotEqual(id, done.Leader!.Id);
        Assert.True(leader.Status.IsDrained);
        var next = await cluster.LeaderAsync(Cancellation);
        // Until the new leader has heard from the drained node, it gives another reason.
        await Eventually.HoldsAsync(
            "a hand-over is rejected because the node is drained",
            async () =>
                Assert
                    .IsType<LeadershipResult.Rejected>(await next.HandOverAsync(id, Cancellation))
                    .Why.Contains("is drained", StringComparison.Ordinal)
        );
        Assert.Contains(
            "is the leader",
            Assert.IsType<LeadershipResult.Rejected>(await leader.FailOverAsync(Cancellation)).Why,
            StringComparison.Ordinal
        );

        // It votes and replicates: with the leader gone the third node is elected by its vote, and only that one can
        // be.
        await cluster.StopAsync(id);
        await cluster.StartAsync(id);
        Assert.True(cluster[id].Status.IsDrained);
        var gone = next.Status.Self.Id;
        await cluster.StopAsync(gone);
        var third = await cluster.LeaderAsync(Cancellation);
        Assert.DoesNotContain(third.Status.Self.Id, new[] { id, gone });
        await DoneAsync(third, "a");
        await cluster[id].WaitForRevisionAsync(1, Cancellation);

        Assert.IsType<LeadershipResult.Done>(await cluster[id].DrainAsync(drained: false, Cancellation));
        Assert.IsType<LeadershipResult.Done>(await third.HandOverAsync(id, Cancellation));
        Assert.False(cluster[id].Status.IsDrained);
        await DoneAsync(cluster[id], "b");
    }

    [Fact]
    public async Task The_last_node_that_can_lead_is_not_drained()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync(Cancellation);
        foreach (var other in cluster.Nodes.Where(node => node != leader))
        {
            Assert.IsType<LeadershipResult.Done>(await other.DrainAsync(drained: true, Cancellation));
        }

        Assert.Contains(
            "is drained",
            Assert.IsType<LeadershipResult.Rejected>(await leader.DrainAsync(drained: true, Cancellation)).Why,
            StringComparison.Ordinal
        );

        Assert.False(leader.Status.IsDrained);
        await DoneAsync(leader, "a");
    }

    [Fact, Long]
    public async Task When_only_drained_nodes_are_left_one_leads_until_another_can()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = await cluster.LeaderAsync(Cancellation);
        var id = leader.Status.Self.Id;
        foreach (var other in cluster.Nodes.Where(node => node != leader))
        {
            Assert.IsType<LeadershipResult.Done>(await other.DrainAsync(drained: true, Cancellation));
        }

        await cluster.StopAsync(id);

        // Not at once, for an operator asked for it; but not never, either.
        var next = await cluster.LeaderAsync(Cancellation);
        Assert.True(next.Status.IsDrained);
        while (await next.ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Cancellation) is not Proposal.Done)
        {
            // It asks the other one to take over from time to time, and takes nothing while it waits for the answer.
            await next.WaitForChangeAsync(next.Status.Leader, TimeSpan.FromMilliseconds(20), Cancellation);
            next = await cluster.LeaderAsync(Cancellation);
        }

        await cluster.StartAsync(id);
        while ((await cluster.LeaderAsync(Cancellation)).Status.Self.Id != id)
        {
            await cluster[id]
                .WaitForChangeAsync(cluster[id].Status.Leader, TimeSpan.FromMilliseconds(50), Cancellation);
        }

        Assert.True(next.Status.IsDrained);
        await DoneAsync(cluster[id], "b");
    }

    /// <summary>The timeouts are so long that an election by them would be a hang.</summary>
    [Fact]
    public async Task Leader_whose_process_ends_is_replaced_before_the_election_timeout()
    {
        await using var cluster = await TestCluster.StartAsync(
            3,
            options => options with { ElectionTimeout = TimeSpan.FromMinutes(30) }
        );
        Assert.IsType<LeadershipResult.Done>(await cluster["n1"].FailOverAsync(Cancellation));
        await DoneAsync(cluster["n1"], "a");
        foreach (var node in cluster.Nodes)
        {
            await node.WaitForRevisionAsync(1, Cancellation);
        }

        // Nobody is told: its connections close, and its address refuses new ones.
        await cluster.StopAsync("n1");

        var next = await cluster.LeaderAsync(Cancellation);
        Assert.NotEqual("n1", next.Status.Self.Id);
        await DoneAsync(next, "b");
    }

    private static async Task DoneAsync(ConsensusNode leader, string key) =>
        Assert.IsType<Proposal.Done>(
            await leader.ProposeAsync(TestCluster.Put(key, "1"), Durability.Quorum, Cancellation)
        );
}
