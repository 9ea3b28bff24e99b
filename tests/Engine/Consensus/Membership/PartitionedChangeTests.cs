using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Tests.Consensus.Elections;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>
/// A node is cut off in the middle of a change of the members, while writes go on: none that was acknowledged is lost.
/// </summary>
public sealed class PartitionedChangeTests
{
    /// <summary>Who waits longer at a node that leads no more tries the next one.</summary>
    private static readonly TimeSpan WriterPatience = TimeSpan.FromSeconds(1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact, Long]
    public async Task The_leader_is_cut_off_while_it_adds_a_member()
    {
        await using var cluster = TestCluster.Make(3);
        await using var network = await OneWayNetwork.StartAsync(cluster);
        await using var load = new Load(cluster, WriterPatience);
        await load.ProgressAsync(50, Cancellation);
        var old = await cluster.LeaderAsync(Cancellation);
        var added = new MemberChange.Add(TestCluster.NewMember("n4"), Promotion.Manual);

        // It may or may not be in the others' logs by now: both are right, and nobody was told that it is done.
        network.Mute(old.Status.Self.Id);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var asked = old.ChangeMembersAsync(added, expiry.Token).AsTask();
        network.Cut(old.Status.Self.Id);
        var next = await cluster.OtherLeaderAsync(old.Status.Self.Id, Cancellation);
        Assert.True(next.Status.Term > old.Status.Term || old.Status.Role != Role.Leader);
        await load.ProgressAsync(50, Cancellation);
        Assert.DoesNotContain(next.Status.Members, member => member.Member.Id == "n4");
        await UntilDoneAsync(() => next.ChangeMembersAsync(added, Cancellation));
        await load.ProgressAsync(50, Cancellation);

        network.Mend();
        await expiry.CancelAsync();
        Assert.IsNotType<MembershipResponse.Done>(await asked);
        await AuditAsync(cluster, load);
        Assert.All(cluster.Nodes, node => Assert.Equal(4, node.Status.Members.Length));
    }

    [Fact, Long]
    public async Task The_leader_is_cut_off_while_it_removes_a_member()
    {
        await using var cluster = TestCluster.Make(5);
        await using var network = await OneWayNetwork.StartAsync(cluster);
        await using var load = new Load(cluster, WriterPatience);
        await load.ProgressAsync(50, Cancellation);
        var old = await cluster.LeaderAsync(Cancellation);
        var gone = cluster.Members.Last(member => member.Id != old.Status.Self.Id).Id;
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var asked = old.ChangeMembersAsync(new MemberChange.Remove(gone), expiry.Token).AsTask();
        network.Cut(old.Status.Self.Id);

        var next = await cluster.OtherLeaderAsync(old.Status.Self.Id, Cancellation);
        await load.ProgressAsync(50, Cancellation);
        await RemoveAsync(cluster, gone, except: old);
        await load.ProgressAsync(50, Cancellation);
        network.Mend();
        await cluster[gone].Removed.WaitAsync(Cancellation);
        await cluster.StopAsync(gone);
        await expiry.CancelAsync();
        await asked;
        await AuditAsync(cluster, load);
        Assert.All(cluster.Nodes, node => Assert.Equal(4, node.Status.Members.Length));
        Assert.NotEqual(old.Status.Self.Id, next.Status.Self.Id);
    }

    [Fact, Long]
    public async Task Added_member_that_is_cut_off_does_not_count_until_it_is_back()
    {
        await using var cluster = TestCluster.Make(3);
        await using var network = await OneWayNetwork.StartAsync(cluster);
        await using var load = new Load(cluster, WriterPatience);
        await load.ProgressAsync(50, Cancellation);
        network.Cut("n4");
        await cluster.JoinAsync("n4", Promotion.Auto, Cancellation, network.Route("n4"));
        await load.ProgressAsync(200, Cancellation);
        var leader = await cluster.OtherLeaderAsync("n4", Cancellation);
        Assert.Equal(MemberRole.Learner, Configured(leader, "n4")!.Role);
        Assert.IsType<MembershipResponse.Rejected>(
            await leader.ChangeMembersAsync(new MemberChange.Alter("n4") { Role = MemberRole.Voter }, Cancellation)
        );

        network.Mend();
        await Eventually.HoldsAsync(
            "n4 has a vote",
            async () => Configured(await cluster.OtherLeaderAsync("n4", Cancellation), "n4") is { IsVoter: true }
        );

        await load.ProgressAsync(50, Cancellation);
        await AuditAsync(cluster, load);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Removed_member_that_was_cut_off_disturbs_nobody_on_its_return(bool hears)
    {
        await using var cluster = TestCluster.Make(3);
        await using var network = await OneWayNetwork.StartAsync(cluster);
        await using var load = new Load(cluster, WriterPatience);
        await load.ProgressAsync(50, Cancellation);
        var leader = await cluster.LeaderAsync(Cancellation);
        var gone = cluster.Members.First(member => member.Id != leader.Status.Self.Id).Id;
        if (hears)
        {
            network.Mute(gone);
        }
        else
        {
            network.Cut(gone);
        }

        // On a busy machine another may come to lead before that: from then on nobody may.
        await RemoveAsync(cluster, gone, except: cluster[gone]);
        leader = await cluster.OtherLeaderAsync(gone, Cancellation);
        var term = leader.Status.Term;
        await load.ProgressAsync(200, Cancellation);

        network.Mend();
        Assert.Contains(
            $"{gone} was removed",
            await cluster[gone].Removed.WaitAsync(Cancellation),
            StringComparison.Ordinal
        );
        await load.ProgressAsync(50, Cancellation);
        Assert.Equal((Role.Leader, term), (leader.Status.Role, leader.Status.Term));
        await cluster.StopAsync(gone);
        await AuditAsync(cluster, load);
    }

    private static ConfiguredMember? Configured(ConsensusNode node, string id) =>
        node.Status.Members.FirstOrDefault(member => member.Member.Id == id)?.Configured;

    private static Task RemoveAsync(TestCluster cluster, string gone, ConsensusNode except) =>
        Eventually.HoldsAsync(
            $"{gone} is removed",
            async () =>
            {
                var leader = await cluster.OtherLeaderAsync(except.Status.Self.Id, Cancellation);
                if (Configured(leader, gone) is null && leader.Status.IsConfigurationCommitted)
                {
                    return true;
                }

                // The one to be removed may lead: it hands over first.
                await leader.ChangeMembersAsync(new MemberChange.Remove(gone), Cancellation);
                return false;
            }
        );

    private static Task UntilDoneAsync(Func<ValueTask<MembershipResponse>> change) =>
        Eventually.HoldsAsync(
            "the change is made",
            async () =>
            {
                var answer = await change();
                if (answer is MembershipResponse.Done)
                {
                    return true;
                }

                Assert.IsType<MembershipResponse.Rejected>(answer);
                return false;
            }
        );

    /// <summary>All are at the same rows in the end, and each acknowledged write is among them.</summary>
    private static async Task AuditAsync(TestCluster cluster, Load load)
    {
        await load.StopAsync();
        Assert.True(load.Done > 0, "something was written");
        var leader = await cluster.LeaderAsync(Cancellation);
        var confirmed = await leader.ConfirmLeadershipAsync(Cancellation);
        foreach (var id in cluster.Running)
        {
            await cluster[id].WaitForAppliedAsync(confirmed!.Value.Index, Cancellation);
            using var rows = cluster.Rows(id).Read();
            Assert.All(
                load.Keys,
                key => Assert.NotNull(rows.Get("kv", Encoding.UTF8.GetBytes(key), rows.Position.Revision))
            );
        }

        Assert.Single(cluster.Running.Select(id => cluster.Rows(id).Applied.StateHash).Distinct());
        Assert.InRange(cluster.Rows(leader.Status.Self.Id).Applied.Revision, load.Done, load.Done + load.Unknown);
    }
}
