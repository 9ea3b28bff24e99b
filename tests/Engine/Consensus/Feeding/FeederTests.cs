using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Feeding;

/// <summary>Read replicas and their feeders, over real logs, rows and connections.</summary>
public sealed class FeederTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_zone_gets_one_snapshot_and_outlives_its_feeder()
    {
        var sent = new ConsensusMeasures();
        await using var cluster = await StartAsync(1, one => one.Self.Id == "n1" ? one with { Measures = sent } : one);
        await WriteUntilCutAsync(cluster, "n1");

        string[] replicas = ["r1", "r2", "r3"];
        foreach (var id in replicas)
        {
            await JoinAsync(cluster, id, "far");
        }

        await AssertAllReadAWriteAsync(cluster);
        Assert.Equal(1, sent.SnapshotsSent.Count);

        var feeder = Assert.Single(replicas, id => FeederOf(cluster, id) == "n1");
        await cluster.StopAsync(feeder);
        await AssertAllReadAWriteAsync(cluster);
        await Eventually.HoldsAsync(
            "one of the others feeds the zone",
            () => replicas.Count(id => id != feeder && FeederOf(cluster, id) == "n1") == 1
        );
    }

    [Fact]
    public async Task A_follower_feeds_and_the_roles_swap_with_the_leadership()
    {
        await using var cluster = await StartAsync(2);
        await JoinAsync(cluster, "r1");
        await UntilFedByAsync(cluster, "n2");
        await AssertAllReadAWriteAsync(cluster);
        Assert.Equal("n1", cluster["r1"].Status.Leader?.Id);
        await Eventually.HoldsAsync(
            "the leader sees that all members have its log",
            () =>
                cluster["n1"].Status is var status && status.Members.All(each => each.MatchIndex == status.CommitIndex)
        );

        await cluster["n1"].Core.LeadershipChanges.HandOverAsync("n2", Cancellation);

        await UntilFedByAsync(cluster, "n1");
        await AssertAllReadAWriteAsync(cluster);
        await cluster.ChangeAsync(new MemberChange.Remove("r1"), Cancellation);
        await cluster["r1"].Removed.WaitAsync(Cancellation);
    }

    [Theory]
    [InlineData("n1")]
    [InlineData("n2")]
    public async Task A_replica_gets_read_indexes_from_its_feeder_or_else_the_leader(string unreachable)
    {
        await using var cluster = await StartAsync(2);
        await JoinAsync(cluster, "r1", with: WithoutRouteTo(unreachable));
        await UntilFedByAsync(cluster, "n2");

        await AssertAllReadAWriteAsync(cluster);
    }

    [Fact, Long]
    public async Task Replica_that_reaches_only_its_feeder_reports_that()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await JoinAsync(cluster, "r2", "far");
        await AssertAllReadAWriteAsync(cluster);
        await JoinAsync(cluster, "r1", "far", WithoutRouteTo("n1"));
        await UntilFedByAsync(cluster, "r2");

        cluster["n1"].Core.Peers.Find("r1")!.Link!.Dispose();

        await Eventually.HoldsAsync("r1 notices", () => cluster["r1"].Status.LeaderUnreachable is not null);
    }

    [Fact, Long]
    public async Task Leader_feeds_a_replica_that_its_feeder_cannot_reach()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await JoinAsync(cluster, "r2", "far", WithoutRouteTo("r1"));
        await AssertAllReadAWriteAsync(cluster);

        await JoinAsync(cluster, "r1", "far");

        await UntilFedByAsync(cluster, "r2");
        await AssertAllReadAWriteAsync(cluster);
    }

    [Fact, Long]
    public async Task Only_the_feeder_holds_the_log_for_a_replica_that_gets_a_snapshot()
    {
        var feeder = new ConsensusMeasures();
        await using var cluster = await StartAsync(
            2,
            one =>
                one.Self.Id == "n2"
                    ? one with
                    {
                        Measures = feeder,
                        SnapshotBytesPerSecond = 16 << 10,
                        SnapshotBurstBytes = 0,
                    }
                    : one
        );
        await WriteUntilCutAsync(cluster, "n2");
        await JoinAsync(cluster, "r1");
        await Eventually.HoldsAsync("the follower sends a snapshot", () => feeder.SnapshotBytesSent.Count > 0);
        var needed = cluster["n2"].Status.LastIndex + 1;

        await WriteUntilCutAsync(cluster, "n1");
        var taken = feeder.SnapshotsTaken.Count;
        await WriteUntilCutAsync(cluster, "n1");
        await Eventually.HoldsAsync("the feeder compacts", () => feeder.SnapshotsTaken.Count > taken);

        Assert.InRange(cluster["n2"].Status.FirstIndex, 2, needed);
    }

    [Fact]
    public async Task A_voter_takes_nothing_from_a_feeder()
    {
        await using var cluster = await StartAsync(3);
        var link = cluster["n2"].Core.Peers.Find("n3")!.Link!;
        var request = new AppendRequest(cluster["n1"].Status.Term, 0, 0, 0, default, []) { OnBehalfOf = "n1" };

        Assert.Empty(cluster["n2"].Core.Feeder.Follow("n1", new FeedOrder(request.Term, ["n3"])));
        await Assert.ThrowsAsync<PeerUnavailableException>(() => link.BypassAsync(request, Cancellation).AsTask());
    }

    /// <summary>Starts voters that keep little log, and whose timeouts never pass. n1 leads.</summary>
    private static async Task<TestCluster> StartAsync(int nodes, Func<ConsensusOptions, ConsensusOptions>? tune = null)
    {
        var cluster = await TestCluster.StartAsync(
            nodes,
            one =>
                (tune?.Invoke(one) ?? one) with
                {
                    ElectionTimeout = TimeSpan.FromMinutes(30),
                    SnapshotBytes = 1 << 20,
                    RetainedLogBytes = 0,
                }
        );
        await cluster.ElectFirstAsync("n1", Cancellation);
        return cluster;
    }

    private static Func<ConsensusOptions, ConsensusOptions> WithoutRouteTo(string id)
    {
        var nowhere = TestCluster.NewMember(id).Peer;
        return one => one with { Route = member => member.Id == id ? nowhere : member.Peer };
    }

    private static Task JoinAsync(
        TestCluster cluster,
        string id,
        string? zone = null,
        Func<ConsensusOptions, ConsensusOptions>? with = null
    ) =>
        cluster.JoinAsync(
            new MemberChange.Add(TestCluster.NewMember(id), Promotion.Never) { IsReplica = true, Zone = zone },
            Cancellation,
            with
        );

    private static string? FeederOf(TestCluster cluster, string id) =>
        cluster
            .Nodes.SelectMany(node => node.Status.Members)
            .FirstOrDefault(member => member.Member.Id == id && member.FedBy is not null)
            ?.FedBy;

    private static Task UntilFedByAsync(TestCluster cluster, string feeder) =>
        Eventually.HoldsAsync($"{feeder} feeds r1", () => FeederOf(cluster, "r1") == feeder);

    private static async Task WriteUntilCutAsync(TestCluster cluster, string id)
    {
        var (next, value) = (cluster["n1"].Status.LastIndex + 1, new byte[192 << 10]);
        for (var at = 0; at < 16; at++)
        {
            new Random(at).NextBytes(value);
            await WriteAsync(cluster, $"k{at}", Convert.ToBase64String(value));
        }

        await Eventually.HoldsAsync("the log is cut", () => cluster[id].Status.FirstIndex > next);
    }

    private static async Task<long> WriteAsync(TestCluster cluster, string key, string value)
    {
        var leader = await cluster.LeaderAsync(Cancellation);
        var proposal = await leader.ProposeAsync(TestCluster.Put(key, value), Durability.Quorum, Cancellation);
        return Assert.IsType<Outcome.Written>(Assert.IsType<Proposal.Done>(proposal).Outcome).Revision;
    }

    private static async Task AssertAllReadAWriteAsync(TestCluster cluster)
    {
        var revision = await WriteAsync(cluster, "read", "it");
        foreach (var id in cluster.Running.OrderDescending(StringComparer.Ordinal))
        {
            var read = await cluster[id].ConfirmLeadershipAsync(Cancellation);
            await cluster[id].WaitForAppliedAsync(read!.Value.Index, Cancellation);
            Assert.Equal(revision, cluster.Rows(id).Applied.Revision);
        }

        Assert.Single(cluster.Running.Select(id => cluster.Rows(id).Applied.StateHash).Distinct());
    }
}
