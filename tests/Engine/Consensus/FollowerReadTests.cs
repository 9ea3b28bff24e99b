using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Tests.Consensus.Log.Simulation;
using RaftCluster.Tests.Consensus.Simulation;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus;

/// <summary>A follower's request for a read index carries its term, which may confirm the leader.</summary>
public sealed class FollowerReadTests
{
    private const long Term = 3;
    private const int Reads = 10;

    private static readonly ProcessStamp _process = new(Id: 1, AddressHash: 1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(3, 1)]
    [InlineData(5, 2)]
    public async Task Read_at_a_follower_takes_one_round_trip_among_three_voters(int voters, int roundTrips)
    {
        await using var cluster = await TestCluster.StartAsync(voters);

        // A probe or an election may come in between, and spoil one count.
        long? counted = null;
        await Eventually.HoldsAsync(
            $"each read takes {roundTrips} round trips",
            async () => (counted = await CountRoundTripsAsync(cluster)) == Reads * roundTrips,
            () => $"{Reads} reads took {counted}"
        );
    }

    [Theory]
    [InlineData(2, "n2", Term, true)]
    [InlineData(3, "n2", Term, true)]
    [InlineData(4, "n2", Term, false)]
    [InlineData(3, "n2", 0L, false)]
    [InlineData(3, "n2", Term - 1, false)]
    [InlineData(3, "n2", Term + 1, false)]
    [InlineData(3, "n4", Term, false)]
    [InlineData(3, "stranger", Term, false)]
    public async Task Only_a_voter_in_the_same_term_makes_a_majority(int voters, string name, long term, bool confirms)
    {
        await using var leader = new Leader(voters, learners: 1);

        Assert.Equal(confirms, leader.Leadership.TryConfirmWith(new Asker(name, _process, term), committed: 0));
    }

    [Fact]
    public async Task Clone_of_a_voter_confirms_nothing()
    {
        await using var leader = new Leader(voters: 3);

        Assert.False(leader.Leadership.TryConfirmWith(new Asker("n2", _process with { Id = 2 }, Term), committed: 0));
    }

    [Fact]
    public async Task Leader_that_knows_of_a_later_term_confirms_nothing()
    {
        await using var leader = new Leader(voters: 3);
        leader.Storage.Votes.Save(Term + 1, []);

        Assert.False(leader.Leadership.TryConfirmWith(new Asker("n2", _process, Term), committed: 0));
    }

    [Fact]
    public async Task Asker_learns_the_commit_index_without_a_heartbeat()
    {
        await using var leader = new Leader(voters: 2);
        var index = leader.Storage.Log.Append(Term, LogEntryKind.Empty, default);
        leader.Leadership.AddStreams();
        await leader.Progress.WaitForCommitAsync(index, Cancellation);
        var stream = leader.Peers.Find("n2")!.Stream!;
        Assert.Equal(0, stream.KnownCommit);

        Assert.True(leader.Leadership.TryConfirmWith(new Asker("n2", _process, Term), index));

        await Eventually.HoldsAsync("n2 knows of the commit", () => stream.KnownCommit == index);
    }

    [Fact]
    public async Task Node_that_has_lost_entries_in_a_rollback_sends_no_term()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        Assert.Equal(cluster.LeaderTerm, cluster.Core.ConfirmingTerm);

        var seen = new LogMark(cluster.LeaderTerm, cluster.LastIndex + 100);
        cluster.Core.RollbackDetector.Receive("n2", new LogReport(Committed: default, seen), sharesHistory: true);

        Assert.Equal(0, cluster.Core.ConfirmingTerm);
    }

    [Fact]
    public async Task Rollback_of_only_the_term_lasts_until_that_is_stored()
    {
        await using var node = new Leader(voters: 3);
        var (log, votes) = (node.Storage.Log, node.Storage.Votes);
        var detector = new RollbackDetector(log, votes, node.Progress, () => true, _ => { }, NullLogger.Instance);

        detector.Receive("n2", new LogReport(Committed: default, new LogMark(Term + 1, 0)), sharesHistory: true);
        Assert.True(detector.IsRecovering);

        votes.Save(Term + 1, []);
        Assert.False(detector.IsRecovering);
    }

    /// <summary>Counts a follower's requests and the leader's rounds; null if the leadership has ended.</summary>
    private static async Task<long?> CountRoundTripsAsync(TestCluster cluster)
    {
        var leader = await cluster.LeaderAsync(Cancellation);
        var follower = cluster.Nodes.First(node => node != leader);
        if (leader.Core.Replicator.Current is not { } leadership)
        {
            return null;
        }

        var roundsBefore = leadership.NewestRead;
        for (var read = 0; read < Reads; read++)
        {
            await leader.ProposeAsync(TestCluster.Put("a", $"{read}"), Durability.Quorum, Cancellation);
            var committed = leader.Core.Progress.Committed;
            var confirmed = await follower.ConfirmLeadershipAsync(Cancellation);
            Assert.InRange(confirmed!.Value.Index, committed, long.MaxValue);
            await follower.WaitForAppliedAsync(confirmed.Value.Index, Cancellation);
        }

        return leadership.HasEnded ? null : Reads + leadership.NewestRead - roundsBefore;
    }

    /// <summary>The leadership of n1 without the library, and so without heartbeats. The others are scripts.</summary>
    private sealed class Leader : IAsyncDisposable
    {
        public Leader(int voters, int learners = 0)
        {
            var members = Members.Of(voters + learners);
            var configuration = new ClusterConfiguration(
                members.Select(
                    (member, at) =>
                        new ConfiguredMember(
                            member,
                            at < voters ? MemberRole.Voter : MemberRole.Learner,
                            Promotion.Auto
                        )
                )
            );
            var options = new ConsensusOptions
            {
                Self = members[0],
                Members = [.. members],
                ClusterId = 1,
            };
            Storage = new SimulatedStorage(
                new SimulatedDisk(),
                new ConfigurationAt(Index: 0, Term: 0, configuration),
                (_, why) => Assert.Fail(why)
            );
            Storage.Votes.Save(Term, []);
            Peers = Members.Table(options, _ => new ScriptedPeer { Process = _process });
            Peers.Replace(Peers.BuildFor(configuration));
            Leadership = new Leadership(
                Term,
                isOver: () => Storage.Votes.Term != Term,
                state: () => default,
                Storage.Log,
                Progress,
                new QuorumRules("n1", Storage.Log, Storage.Configurations, Peers),
                Peers,
                options,
                CancellationToken.None
            )
            {
                IsSyncUsual = () => true,
            };
        }

        public SimulatedStorage Storage { get; }

        public CommitProgress Progress { get; } = new(0);

        public PeerTable Peers { get; }

        public Leadership Leadership { get; }

        public ValueTask DisposeAsync() => Storage.DisposeAsync();
    }
}
