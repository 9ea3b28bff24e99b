using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using ExitCode = RaftCluster.Node.ExitCode;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>Nodes of this release beside ones that report the state version of an earlier one.</summary>
public sealed class StateVersionTests
{
    private const int Newest = EntryCodec.Format;
    private const int Floor = EntryFormats.Floor;

    private static readonly byte[] _put = TestCluster.Put("a", "1");
    private static readonly byte[] _ofNewest = EntryCodec.EncodeTransactionWithFormat(
        Newest,
        Transaction.Of(new Operation.Get("kv", "a"u8.ToArray()))
    );

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task New_cluster_gets_the_newest_version_and_a_nonce_before_any_write()
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: Current);
        await cluster.StartAsync("n2", with: Current);
        await cluster.StartAsync("n3", with: Current);

        var done = Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _ofNewest));

        var leader = await cluster.LeaderAsync(Cancellation);
        Assert.Equal(Newest, leader.StateVersion);
        Assert.InRange(leader.Status.Configuration, 1, done.Index - 1);
        Assert.NotEqual(0UL, leader.SessionNonce);
    }

    [Fact, Essential]
    public async Task Only_a_finished_upgrade_allows_the_newest_entries()
    {
        await using var cluster = await OfPreviousReleaseAsync();
        await RestartAsync(cluster, "n1", Current);
        await RestartAsync(cluster, "n2", Current);
        await ReportedAsync(cluster, "n2", Newest);
        Assert.Contains("n3 supports up to 10", await RejectionOfFinishAsync(cluster), StringComparison.Ordinal);

        await RestartAsync(cluster, "n3", Current);
        await ReportedAsync(cluster, "n3", Newest);
        Assert.Equal(new Proposal.TooNew(Newest, Floor), await ProposeAsync(cluster, _ofNewest));

        // The rejected write has not ruled out a rollback.
        await RestartAsync(cluster, "n3", Previous);
        await RestartAsync(cluster, "n3", Current);
        await ReportedAsync(cluster, "n3", Newest);
        var finished = await cluster.ChangeAsync(new MemberChange.Raise(Newest), Cancellation);
        Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _ofNewest));

        await cluster["n3"].WaitForAppliedAsync(finished.Index, Cancellation);
        await cluster.StopAsync("n3");
        await Assert.ThrowsAsync<OperationCanceledException>(() => cluster.StartAsync("n3", with: Previous));
        Assert.Equal(ExitCode.DataFolder, (await cluster.LastStop).Item1);
    }

    [Fact, Long]
    public async Task Member_that_never_came_up_holds_the_upgrade_back_until_removed()
    {
        await using var cluster = TestCluster.Make(1);
        await cluster.StartAsync("n1", with: Previous);
        await cluster.ChangeAsync(new MemberChange.Add(TestCluster.NewMember("n2"), Promotion.Auto), Cancellation);
        await RestartAsync(cluster, "n1", Current);
        Assert.Contains("n2 has not reported", await RejectionOfFinishAsync(cluster), StringComparison.Ordinal);

        await cluster.ChangeAsync(new MemberChange.Remove("n2"), Cancellation);

        var finished = await cluster.ChangeAsync(new MemberChange.Raise(Newest), Cancellation);
        Assert.Equal(Newest, finished.Configuration.StateVersion);
    }

    [Fact]
    public async Task Majority_raises_older_data_to_the_floor_and_the_dead_voter_follows()
    {
        // Without the option that skips the raise, a log that has none is at the first version.
        await using var cluster = await TestCluster.StartAsync(3);
        Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _put));
        foreach (var id in (string[])["n1", "n2", "n3"])
        {
            await cluster.StopAsync(id);
        }

        await cluster.StartAsync("n1", with: Current);
        Assert.Contains("takes no write below 10", cluster["n1"].FloorProblem, StringComparison.Ordinal);
        await cluster.StartAsync("n2", with: Current);

        // No request asks for the raise.
        await Eventually.HoldsAsync("both are at the floor", () => cluster.Nodes.All(one => one.StateVersion == Floor));
        Assert.Null(cluster["n1"].FloorProblem);
        Assert.Equal(0UL, cluster["n1"].Status.Nonce);
        var done = Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _put));

        await cluster.StartAsync("n3", with: Current);
        await cluster["n3"].WaitForAppliedAsync(done.Index, Cancellation);
        Assert.Equal(Floor, cluster["n3"].StateVersion);
    }

    [Fact]
    public async Task Node_with_a_new_disk_does_not_take_a_cluster_with_data_for_new()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await cluster.StopAsync("n3");
        Directory.Delete(cluster.FolderOf("n3"), recursive: true);
        Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _put));
        await cluster.StartAsync("n3", with: Current);
        await cluster.CountAsync();
        while (await cluster.LeaderAsync(Cancellation) is var leader && leader != cluster["n3"])
        {
            _ = await leader.HandOverAsync("n3", Cancellation);
        }

        await Eventually.HoldsAsync("the floor is reached", () => cluster["n3"].StateVersion >= Floor);
        Assert.Equal((Floor, 0UL), (cluster["n3"].StateVersion, cluster["n3"].Status.Nonce));
    }

    [Fact]
    public async Task Follower_below_the_floor_forwards_no_encoded_write()
    {
        // The others never raise the version, like a leader of the previous release before its upgrade is finished.
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1");
        await cluster.StartAsync("n2");
        await cluster.StartAsync("n3", with: options => Current(options) with { Failover = FailoverMode.Manual });
        var follower = cluster["n3"];
        var done = Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _put));
        await follower.WaitForAppliedAsync(done.Index, Cancellation);
        var leader = await follower.WaitForLeaderAsync(Cancellation);
        await follower.Core.Peers.Find(leader.Id)!.Link!.PrepareAsync(Cancellation);

        Assert.Null(
            await follower.ProposeToAsync(leader, [_put], TimeSpan.FromSeconds(10), long.MaxValue, Cancellation)
        );
    }

    [Theory]
    [InlineData(Floor - 1, Newest, "n2 supports only state version 9")]
    [InlineData(Newest, Floor - 1, "n1 supports only state version 9")]
    public async Task Peer_below_the_floor_is_refused_with_the_remedy(int caller, int called, string reason)
    {
        await using var cluster = TestCluster.Make(3);
        await cluster.StartAsync("n1", with: options => options with { StateVersion = called });
        var member = cluster.Members.Single(member => member.Id == "n1");
        var clock = new ClusterClock(TimeProvider.System, TimeSpan.FromMinutes(1));
        using var link = new PeerLink(
            member,
            new PeerIdentity(77, "n2", caller, () => 0, (_, _) => { }),
            new ConsensusOptions
            {
                Self = member,
                Members = cluster.Members,
                ClusterId = 77,
            },
            new PeerClocks(clock, TimeSpan.FromMinutes(1), NullLogger.Instance),
            NullLogger.Instance
        );

        var refused = await Assert.ThrowsAsync<PeerUnavailableException>(() =>
            link.ConfirmAsync(Cancellation).AsTask()
        );

        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
        Assert.Contains("stop all nodes and start them on this release", refused.Message, StringComparison.Ordinal);
    }

    private static ConsensusOptions Current(ConsensusOptions options) =>
        options with
        {
            FirstStateVersion = ConsensusOptions.FirstVersion,
        };

    private static ConsensusOptions Previous(ConsensusOptions options) =>
        Current(options) with
        {
            StateVersion = Floor,
        };

    private static async Task<TestCluster> OfPreviousReleaseAsync()
    {
        var cluster = TestCluster.Make(3);
        foreach (var member in cluster.Members)
        {
            await cluster.StartAsync(member.Id, with: Previous);
        }

        Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _put));
        return cluster;
    }

    private static async Task RestartAsync(
        TestCluster cluster,
        string id,
        Func<ConsensusOptions, ConsensusOptions> with
    )
    {
        await cluster.StopAsync(id);
        await cluster.StartAsync(id, with: with);
        var done = Assert.IsType<Proposal.Done>(await ProposeAsync(cluster, _put));
        await cluster[id].WaitForAppliedAsync(done.Index, Cancellation);
    }

    private static async Task<Proposal> ProposeAsync(TestCluster cluster, byte[] transaction)
    {
        while (true)
        {
            var leader = await cluster.LeaderAsync(Cancellation);
            if (
                await leader.ProposeAsync(transaction, Durability.Quorum, Cancellation)
                is not Proposal.NotLeader
                    and var result
            )
            {
                return result;
            }
        }
    }

    private static async Task<string> RejectionOfFinishAsync(TestCluster cluster)
    {
        while (true)
        {
            var leader = await cluster.LeaderAsync(Cancellation);
            var response = await leader.ChangeMembersAsync(new MemberChange.Raise(Newest), Cancellation);
            if (response is not MembershipResponse.NotLeader)
            {
                return Assert.IsType<MembershipResponse.Rejected>(response).Detail;
            }
        }
    }

    private static Task ReportedAsync(TestCluster cluster, string id, int version) =>
        Eventually.HoldsAsync(
            $"the leader knows version {version} of {id}",
            async () =>
                (await cluster.LeaderAsync(Cancellation)).Status.Members.Any(member =>
                    member.Member.Id == id && member.StateVersion == version
                )
        );
}
