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
    public async Task Dead_url_is_rejected_for_the_leader_and_warns_for_a_follower()
    {
        await using var cluster = await TestCluster.StartAsync(
            2,
            options => options with { Failover = FailoverMode.Manual }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);
        await cluster.ChangeAsync(new MemberChange.Raise(9), Cancellation);
        var move = new MemberChange.Alter("n1") { Url = TestCluster.NewMember("n1").Url };

        var ofLeader = await cluster["n1"].ChangeMembersAsync(move, Cancellation);
        var ofFollower = await cluster["n1"].ChangeMembersAsync(move with { Id = "n2" }, Cancellation);

        Assert.Equal(MembershipRejection.WouldLoseQuorum, Assert.IsType<MembershipResponse.Rejected>(ofLeader).Reason);
        Assert.Contains(
            "nothing listens",
            Assert.IsType<MembershipResponse.Done>(ofFollower).Warning,
            StringComparison.Ordinal
        );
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
