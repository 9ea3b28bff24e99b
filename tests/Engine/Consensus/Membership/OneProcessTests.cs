using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Consensus.Elections;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>Which process counts as a member, and whether it responds, over real connections.</summary>
public sealed class OneProcessTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Second_process_with_the_leaders_name_and_addresses_exits()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var leader = (await cluster.LeaderAsync(Cancellation)).Status.Self;
        await using var clones = TestCluster.Make(0);
        clones.Name([.. cluster.Members]);
        clones.ListenAt = member => TestCluster.NewMember(member.Id).Peer.ToEndPoint();

        await clones.StartAsync(leader.Id);

        Assert.Equal(
            (ExitCode.JoinRejected, ExclusionMessages.Duplicate(leader)),
            await clones.LastStop.WaitAsync(Cancellation)
        );
        Assert.DoesNotContain(cluster.Running, id => cluster.Stopped(id).IsCompleted);
    }

    [Fact, Long]
    public async Task Upgrade_with_a_short_wait_names_the_unresponsive_voter()
    {
        await using var cluster = TestCluster.Make(3);
        cluster.Tune = options =>
            options with
            {
                Failover = FailoverMode.Manual,
                ElectionTimeout = TimeSpan.FromMinutes(1),
            };
        await using var network = await OneWayNetwork.StartAsync(cluster);
        await cluster.ElectFirstAsync("n1", Cancellation);
        network.Cut("n3");

        using var wait = new CancellationTokenSource(TimeSpan.FromSeconds(3), cluster.Time);
        var response = await cluster["n1"].ChangeMembersAsync(new MemberChange.Raise(9), wait.Token);

        Assert.EndsWith(
            "start or remove n3",
            Assert.IsType<MembershipResponse.Rejected>(response).Detail,
            StringComparison.Ordinal
        );
    }
}
