using System.Net;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>Real nodes move the leadership by their priorities and their disks.</summary>
public sealed class PriorityTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Voter_of_highest_priority_leads_and_returns_after_a_restart()
    {
        await using var cluster = await TestCluster.StartAsync(3, Quick);
        await cluster.ChangeAsync(new MemberChange.Alter("n3") { Priority = 300 }, Cancellation);
        await cluster.ChangeAsync(new MemberChange.Alter("n2") { Priority = 200 }, Cancellation);
        await LeadsAsync(cluster, "n3");

        await cluster["n3"].ResignAsync(Cancellation);
        await cluster.StopAsync("n3");
        await LeadsAsync(cluster, "n2");

        await cluster.StartAsync("n3");
        await LeadsAsync(cluster, "n3");
    }

    [Fact]
    public async Task Voter_that_cannot_reach_another_one_is_passed_over()
    {
        // The tests never listen on this port.
        var closed = new IPEndPoint(IPAddress.Loopback, 1);
        await using var cluster = await TestCluster.StartAsync(3, Quick);
        await cluster.ChangeAsync(new MemberChange.Alter("n1") { Priority = 200 }, Cancellation);
        await LeadsAsync(cluster, "n1");
        await cluster.StopAsync("n3");
        await cluster.ChangeAsync(new MemberChange.Alter("n3") { Priority = 400 }, Cancellation);
        await cluster.StartAsync(
            "n3",
            with: options => options with { Route = member => member.Id == "n2" ? closed : member.Peer }
        );
        await cluster["n3"].WaitForAppliedAsync(cluster["n1"].Status.LastIndex, Cancellation);

        await cluster.ChangeAsync(new MemberChange.Alter("n2") { Priority = 300 }, Cancellation);

        await LeadsAsync(cluster, "n2");
    }

    [Fact]
    public async Task Leader_with_a_low_disk_hands_over_and_writes_go_on()
    {
        string? low = null;
        await using var cluster = await TestCluster.StartAsync(
            3,
            options =>
                Quick(options) with
                {
                    DiskSpace = () => new DiskSpace(1L << 40, 1L << 39, 0, 0, IsLow: options.Self.Id == low),
                }
        );
        low = (await cluster.LeaderAsync(Cancellation)).Status.Self.Id;

        var next = await cluster.OtherLeaderAsync(low, Cancellation);

        Assert.IsType<Proposal.Done>(
            await next.ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Cancellation)
        );
    }

    private static ConsensusOptions Quick(ConsensusOptions options) =>
        options with
        {
            HandOverAfter = TimeSpan.FromMilliseconds(100),
        };

    private static Task LeadsAsync(TestCluster cluster, string id) =>
        Eventually.HoldsAsync($"{id} leads", () => cluster.Nodes.All(node => node.Status.Leader?.Id == id));
}
