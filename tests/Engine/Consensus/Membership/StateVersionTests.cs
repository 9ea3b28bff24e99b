using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>
/// Nodes of two versions, side by side. The older one applies entries of format 1 alone and speaks one protocol; the
/// newer one those of format 2 too, and one protocol more.
/// </summary>
public sealed class StateVersionTests
{
    private static readonly byte[] OfFormat1 = TestCluster.Put("a", "1");
    private static readonly byte[] OfFormat2 = EntryCodec.EncodeTransaction(
        Transaction.Of(new Operation.Get("kv", "a"u8.ToArray()))
    );

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact, Long]
    public async Task No_newer_entry_is_proposed_until_every_member_can_apply_it()
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: Older);
        await cluster.StartAsync("n2", with: Older);
        await cluster.StartAsync("n3", with: Newer);
        await DoneAsync(cluster, OfFormat1);
        await TooNewAsync(cluster);

        // One after the other, as in an upgrade; the last one may be a learner.
        await cluster.ChangeAsync(new MemberChange.Alter("n1") { Role = MemberRole.Learner }, Cancellation);
        await RestartAsync(cluster, "n2", Newer);
        await SaidAsync(cluster, "n2", 2);
        await TooNewAsync(cluster);
        await RestartAsync(cluster, "n1", Newer);
        Assert.Equal(1, (await cluster.LeaderAsync(Cancellation)).Status.StateVersion); // Nobody needs more yet.
        await TakenAsync(cluster);

        // It stays so over restarts, and without anybody saying it again.
        await cluster.StopAsync("n2");
        await cluster.StartAsync("n2", with: Newer);
        Assert.Equal(2, cluster["n2"].Status.StateVersion);
    }

    [Fact, Long]
    public async Task A_node_can_go_back_before_and_is_told_so_afterwards()
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: Older);
        await cluster.StartAsync("n2", with: Newer);
        await cluster.StartAsync("n3", with: Newer);
        await DoneAsync(cluster, OfFormat1);
        await RestartAsync(cluster, "n3", Older);
        await RestartAsync(cluster, "n1", Newer);
        await SaidAsync(cluster, "n3", 1);
        await TooNewAsync(cluster);
        await RestartAsync(cluster, "n3", Newer);
        await TakenAsync(cluster);
        await cluster["n3"]
            .WaitForAppliedAsync((await cluster.LeaderAsync(Cancellation)).Status.Configuration, Cancellation);

        await cluster.StopAsync("n3");
        await Assert.ThrowsAsync<OperationCanceledException>(() => cluster.StartAsync("n3", with: Older));
        var (code, why) = await cluster.LastStop;
        Assert.Equal(ExitCode.DataFolder, code);
        Assert.Contains(
            "the state version of the cluster is 2, but the version that n3 runs supports only state versions up to 1",
            why,
            StringComparison.Ordinal
        );
        await DoneAsync(cluster, OfFormat2);
    }

    [Fact, Long]
    public async Task A_member_that_never_came_up_holds_it_back_until_it_is_removed()
    {
        await using var cluster = TestCluster.Make(1);
        await cluster.StartAsync("n1", with: Older);
        await cluster.ChangeAsync(new MemberChange.Add(TestCluster.NewMember("n2"), Promotion.Auto), Cancellation);
        await RestartAsync(cluster, "n1", Newer);
        await DoneAsync(cluster, OfFormat1);
        await TooNewAsync(cluster);
        Assert.Null(
            (await cluster.LeaderAsync(Cancellation))
                .Status.Members.Single(member => member.Member.Id == "n2")
                .StateVersion
        );

        await cluster.ChangeAsync(new MemberChange.Remove("n2"), Cancellation);
        await TakenAsync(cluster);
    }

    [Fact]
    public async Task Nodes_without_a_common_protocol_reject_each_other_by_name()
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: Older);
        await cluster.StartAsync("n2", with: Newer);
        await cluster.StartAsync("n3", with: options => options with { Protocols = new ProtocolRange(5, 5) });
        // When n1 leads, n3 never hears of it.
        await DoneAsync(cluster, OfFormat1, seenBy: "n2");

        var member = cluster.Members.Single(member => member.Id == "n1");
        var identity = new PeerIdentity(77, "n3", new ProtocolRange(5, 5), 2, () => 0, (_, _) => { });
        using var link = new PeerLink(
            member,
            identity,
            new ConsensusOptions
            {
                Self = member,
                Members = cluster.Members,
                ClusterId = 77,
            },
            new PeerClocks(
                new ClusterClock(TimeProvider.System, TimeSpan.FromMinutes(1)),
                TimeSpan.FromMinutes(1),
                NullLogger.Instance
            ),
            NullLogger.Instance
        );
        var refused = await Assert.ThrowsAsync<PeerUnavailableException>(() =>
            link.ConfirmAsync(Cancellation).AsTask()
        );
        Assert.Contains("n1 speaks protocol 4, but n3 speaks protocol 5", refused.Message, StringComparison.Ordinal);
    }

    [Theory, Long]
    [InlineData(EntryCodec.Format)]
    [InlineData(4)]
    [InlineData(2)]
    public async Task A_new_cluster_begins_with_all_that_its_late_member_applies(int late)
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: Beginning);
        await cluster.StartAsync("n2", with: Beginning);
        await DoneAsync(cluster, OfFormat1);
        Assert.Equal(2, (await cluster.LeaderAsync(Cancellation)).Status.StateVersion);

        // The log says that the cluster is new, though it has rows and no node has an empty folder any more.
        await RestartAsync(cluster, "n1", Beginning);
        await RestartAsync(cluster, "n2", Beginning);
        var undecided = (await cluster.LeaderAsync(Cancellation)).Status.Configuration;
        await cluster.StartAsync("n3", with: options => Beginning(options) with { StateVersion = late });
        await LeaderShowsAsync(cluster, "a new configuration", status => status.Configuration > undecided);
        Assert.Equal(late, (await cluster.LeaderAsync(Cancellation)).Status.StateVersion);
    }

    [Fact, Long]
    public async Task Late_member_does_not_close_the_way_back_to_the_first_release()
    {
        static ConsensusOptions Upgraded(ConsensusOptions options) => Beginning(options) with { BegunWith = 5 };
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: options => Beginning(options) with { StateVersion = 5 });
        await cluster.StartAsync("n2", with: options => Beginning(options) with { StateVersion = 5 });
        await DoneAsync(cluster, OfFormat1);
        await RestartAsync(cluster, "n1", Upgraded);
        await RestartAsync(cluster, "n2", Upgraded);
        var undecided = (await cluster.LeaderAsync(Cancellation)).Status.Configuration;

        await cluster.StartAsync("n3", with: options => Beginning(options) with { Failover = FailoverMode.Manual });

        await LeaderShowsAsync(cluster, "a new configuration", status => status.Configuration > undecided);
        Assert.Equal(5, (await cluster.LeaderAsync(Cancellation)).Status.StateVersion);
    }

    [Fact]
    public async Task A_node_with_a_new_disk_does_not_take_an_old_cluster_for_new()
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        await DoneAsync(cluster, OfFormat1);
        await cluster.StartAsync("n3", with: Beginning);
        await cluster.CountAsync();
        while (await cluster.LeaderAsync(Cancellation) is var leader && leader != cluster["n3"])
        {
            _ = await leader.HandOverAsync("n3", Cancellation);
        }

        await DoneAsync(cluster, OfFormat1);
        Assert.Equal(0, (await cluster.LeaderAsync(Cancellation)).Status.Configuration);
    }

    [Fact]
    public async Task Voter_that_has_just_stopped_holds_back_9_but_not_8()
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        await cluster.StartAsync("n3", with: options => options with { Failover = FailoverMode.Manual });
        await DoneAsync(cluster, OfFormat1);
        await SaidAsync(cluster, "n3", EntryCodec.Format);
        var leader = await cluster.LeaderAsync(Cancellation);

        await cluster.StopAsync("n3");

        Assert.IsType<Proposal.TooNew>(await leader.AllowAsync(9, Cancellation));
        Assert.Null(await leader.AllowAsync(8, Cancellation));
        await cluster.StartAsync("n3");
        await Eventually.HoldsAsync(
            "the version rises",
            async () => await (await cluster.LeaderAsync(Cancellation)).AllowAsync(9, Cancellation) is null
        );
    }

    private static ConsensusOptions Beginning(ConsensusOptions options) => options with { BeginsWithNewest = true };

    private static ConsensusOptions Older(ConsensusOptions options) =>
        options with
        {
            StateVersion = 1,
            FirstStateVersion = 1,
            Protocols = new ProtocolRange(4, 4),
        };

    private static ConsensusOptions Newer(ConsensusOptions options) =>
        options with
        {
            StateVersion = 2,
            FirstStateVersion = 1,
            Protocols = new ProtocolRange(4, 5),
        };

    private static async Task RestartAsync(
        TestCluster cluster,
        string id,
        Func<ConsensusOptions, ConsensusOptions> with
    )
    {
        await cluster.StopAsync(id);
        await cluster.StartAsync(id, with: with);
        await DoneAsync(cluster, OfFormat1);
    }

    private static async Task DoneAsync(TestCluster cluster, byte[] transaction, string? seenBy = null)
    {
        while (true)
        {
            var leader = seenBy is null
                ? await cluster.LeaderAsync(Cancellation)
                : cluster[(await cluster[seenBy].WaitForLeaderAsync(Cancellation)).Id];
            switch (await leader.ProposeAsync(transaction, Durability.Quorum, Cancellation))
            {
                case Proposal.Done:
                    return;
                case var other:
                    Assert.IsType<Proposal.NotLeader>(other);
                    break;
            }
        }
    }

    private static async Task TooNewAsync(TestCluster cluster)
    {
        while (true)
        {
            var answer = await (await cluster.LeaderAsync(Cancellation)).ProposeAsync(
                OfFormat2,
                Durability.Quorum,
                Cancellation
            );
            if (answer is not Proposal.NotLeader)
            {
                Assert.Equal(new Proposal.TooNew(Needed: 2, Current: 1), answer);
                return;
            }
        }
    }

    /// <summary>The first newer entry has the version raised, once the leader has heard from all.</summary>
    private static async Task TakenAsync(TestCluster cluster)
    {
        while (
            await (await cluster.LeaderAsync(Cancellation)).ProposeAsync(OfFormat2, Durability.Quorum, Cancellation)
                is var answer
                    and not Proposal.Done
        )
        {
            Assert.True(answer is Proposal.NotLeader or Proposal.TooNew, $"{answer}");
        }

        Assert.Equal(2, (await cluster.LeaderAsync(Cancellation)).Status.StateVersion);
    }

    private static Task SaidAsync(TestCluster cluster, string id, int version) =>
        LeaderShowsAsync(
            cluster,
            $"version {version} of {id}",
            status => status.Members.Single(member => member.Member.Id == id).StateVersion == version
        );

    private static Task LeaderShowsAsync(TestCluster cluster, string what, Func<ConsensusStatus, bool> holds) =>
        Eventually.HoldsAsync(
            $"the leader shows {what}",
            async () => holds((await cluster.LeaderAsync(Cancellation)).Status)
        );
}
