using System.Buffers;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Forwarding;

/// <summary>A follower has the leader propose, between real nodes.</summary>
public sealed class ForwardingTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_leader_proposes_what_a_follower_was_asked_for()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var (leader, follower) = await RolesAsync(cluster);
        var answers = await follower.ProposeToAsync(
            leader.Status.Self,
            [Put("a"), Put("b"), Put("a")],
            TimeSpan.FromSeconds(10),
            authorizedAt: long.MaxValue,
            Cancellation
        );

        Assert.Equal(
            [(1, 1), (2, 1), (3, 2)],
            answers!.Select(answer =>
            {
                var written = Assert.IsType<Outcome.Written>(Assert.IsType<Proposal.Done>(answer).Outcome);
                return (written.Revision, written.Version);
            })
        );
        Assert.Equal(leader.Status.Term, ((Proposal.Done)answers![0]).Term);
    }

    [Fact]
    public async Task Attempt_is_proposed_only_in_its_term_and_before_its_deadline()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var leader = await cluster.LeaderAsync(Cancellation);
        await cluster.JoinAsync("n2", Promotion.Never, Cancellation);
        await cluster["n2"].WaitForAppliedAsync(leader.Status.LastIndex, Cancellation);
        using var watch = cluster["n2"].WatchAttempt(leader.LedTerm, timeLeft: null, firstPart: 0, parts: 2)!;
        var batch = new ProposalBatch([Put("a"), Put("a")], TimeSpan.FromMinutes(1), Origin: watch.Origin);
        var expired = batch with { Origin = watch.Origin with { Expires = 1 } };
        var ofOtherTerm = batch with { Origin = watch.Origin with { Term = leader.LedTerm - 1 } };

        var link = cluster["n2"].Core.Peers.Find("n1")!.Link!;
        var responses = await link.ProposeAsync([expired, ofOtherTerm, batch], Cancellation);
        await cluster["n2"].WaitForAppliedAsync(leader.Status.LastIndex, Cancellation);

        Assert.All(responses[0]!.Concat(responses[1]!), response => Assert.IsType<Proposal.NotLeader>(response));
        Assert.Equal(
            [new Outcome.Written(1, 1), new Outcome.Written(2, 2)],
            watch.Outcomes()!.Select(found => ((Proposal.Done)found).Outcome)
        );
    }

    [Theory]
    [InlineData(2, 2, true)]
    [InlineData(2, 1, false)] // Its term goes on.
    [InlineData(3, 2, false)] // A snapshot has hidden an entry.
    public void Attempt_is_discarded_only_if_its_whole_term_was_seen(long index, long term, bool isKnown)
    {
        var tracker = new AttemptTracker(() => 1, TimeProvider.System);
        tracker.OnApplied(new LogEntry(1, 1, LogEntryKind.Empty, default), []);
        using var watch = tracker.Begin(term: 1, timeLeft: null, firstPart: 0, parts: 1);

        tracker.OnApplied(new LogEntry(index, term, LogEntryKind.Empty, default), []);

        Assert.Equal(isKnown, watch.Settled.IsCancellationRequested);
        Assert.Equal(isKnown ? new Proposal.NotLeader() : null, watch.Outcomes()?.Single());
    }

    [Fact]
    public async Task Forwarded_proposal_to_a_follower_is_not_proposed()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var (leader, follower) = await RolesAsync(cluster);
        // A node forwards only to the leader that it knows, so this takes the link itself.
        var link = leader.Core.Peers.Find(follower.Status.Self.Id)!.Link!;
        var answers = await link.ProposeAsync([new([Put("a")], TimeSpan.FromSeconds(10))], Cancellation);
        Assert.IsType<Proposal.NotLeader>(Assert.Single(Assert.Single(answers)!));
    }

    [Fact]
    public async Task Leader_declines_a_write_authorized_before_a_token_changed() =>
        Assert.Equal((false, true), await ForwardAroundTokenChangeAsync(restarts: false));

    [Fact, Long]
    public async Task Restarted_leader_still_declines_a_write_with_a_stale_token() =>
        Assert.Equal((false, true), await ForwardAroundTokenChangeAsync(restarts: true));

    /// <summary>Whether the leader accepts writes that were authorized before and after a token's change.</summary>
    internal static async Task<(bool Before, bool After)> ForwardAroundTokenChangeAsync(bool restarts)
    {
        await using var cluster = await TestCluster.StartAsync(1);
        await cluster.JoinAsync("n2", Promotion.Never, Cancellation);
        var put = new Operation.Put(SystemTables.Tokens, "t"u8.ToArray(), "{}"u8.ToArray(), SystemTables.ContentType);
        var changed = Assert.IsType<Proposal.Done>(
            await cluster["n1"]
                .ProposeAsync(EntryCodec.EncodeTransaction(Transaction.Of(put)), Durability.Quorum, Cancellation)
        );
        if (restarts)
        {
            await cluster.StopAsync("n1");
            await cluster.StartAsync("n1");
        }

        var leader = await cluster.LeaderAsync(Cancellation);
        await leader.ProposeAsync(Put("a"), Durability.Quorum, Cancellation);
        var link = cluster["n2"].Core.Peers.Find("n1")!.Link!;
        var wait = TimeSpan.FromMinutes(1);
        var responses = await link.ProposeAsync(
            [new([Put("b")], wait, changed.Index - 1), new([Put("c")], wait, changed.Index)],
            Cancellation
        );
        return (responses[0] is not null, responses[1] is [Proposal.Done]);
    }

    private static async Task<(ConsensusNode Leader, ConsensusNode Follower)> RolesAsync(TestCluster cluster)
    {
        var leader = await cluster.LeaderAsync(Cancellation);
        var follower = cluster.Nodes.First(node => node != leader);
        Assert.Equal(leader.Status.Self.Id, (await follower.WaitForLeaderAsync(Cancellation)).Id);
        // A follower forwards no proposal before its own first handshake with the leader.
        await follower.Core.Peers.Find(leader.Status.Self.Id)!.Link!.PrepareAsync(Cancellation);
        return (leader, follower);
    }

    private static ReadOnlyMemory<byte> Put(string key) =>
        EntryCodec.EncodePut(
            "kv",
            System.Text.Encoding.UTF8.GetBytes(key),
            new ReadOnlySequence<byte>([1]),
            null,
            Precondition.None
        );
}
