using System.Collections.Concurrent;
using DotNext.Net.Cluster.Consensus.Raft;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Consensus;

/// <summary>What a leader sends to near and far members, and which replies commit an entry or confirm a read.</summary>
public sealed class ReplicationTests
{
    private static readonly TimeSpan _far = TimeSpan.FromMilliseconds(150);
    private static readonly TimeSpan _nextZone = TimeSpan.FromMilliseconds(2);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(6)]
    [InlineData(150)]
    public async Task Far_majority_gets_each_write_before_it_has_replied_to_any(int roundTrip)
    {
        await using var cluster = await LeadAsync(TimeSpan.FromMilliseconds(roundTrip));
        var replies = HoldReplies(cluster);
        var before = cluster.LastIndex;

        var writes = Write(cluster, 10);

        await Eventually.HoldsAsync(
            "all arrive",
            () => cluster.Peers.Values.All(peer => peer.LastIndex == before + 10)
        );
        Assert.Equal(before, cluster.Progress.Committed);
        replies.SetResult();
        var indexes = (await writes).Select(write => Assert.IsType<Proposal.Done>(write).Index - before);
        Assert.Equal([1, 2, 3, 4, 5, 6, 7, 8, 9, 10], indexes);
    }

    [Fact]
    public async Task Overlapping_entries_grow_with_the_load_and_keep_the_order()
    {
        await using var cluster = await LeadAsync(_nextZone);
        var replies = HoldReplies(cluster);
        var before = cluster.LastIndex;

        var writes = Write(cluster, 64);

        // The entries have 1, 1, 1, 2, 2, 3, 4, 5, 7, 9, 12 and 16 writes.
        Assert.Equal((before + 12, 1), (cluster.LastIndex, cluster.Proposer.Waiting.Count));
        replies.SetResult();
        var revisions = (await writes).Select(write => Assert.IsType<Outcome.Written>(OutcomeOf(write)).Revision);
        Assert.Equal(Enumerable.Range(0, 64).Select(at => revisions.First() + at), revisions);
    }

    [Fact]
    public async Task Retry_that_overlaps_its_first_attempt_is_not_applied_again()
    {
        await using var cluster = await LeadAsync(_nextZone);
        var replies = HoldReplies(cluster);
        var key = new IdempotencyOptions("once", default, 60_000, 100);
        var keyed = EntryCodec.EncodeInEnvelope(key, [], TestCluster.Put("a", "1"));

        var first = cluster.Proposer.ProposeAsync(keyed, Durability.Quorum, Cancellation);
        var retry = cluster.Proposer.ProposeAsync(keyed, Durability.Quorum, Cancellation);

        Assert.Equal(cluster.Progress.Committed + 2, cluster.LastIndex);
        replies.SetResult();
        Assert.Equal(OutcomeOf(await first), Assert.IsType<Outcome.Replayed>(OutcomeOf(await retry)).First);
    }

    [Fact]
    public async Task New_leader_decides_each_of_the_overlapping_entries()
    {
        await using var cluster = await LeadAsync(_nextZone);
        _ = HoldReplies(cluster);
        var before = cluster.LastIndex;
        var writes = Write(cluster, 6);
        Assert.Equal((before + 4, 1), (cluster.LastIndex, cluster.Proposer.Waiting.Count));

        await cluster.HearOfNewLeaderAsync(after: before + 2, ScriptedCluster.Payload("other"), isCommitted: true);
        await cluster.Progress.Applied.WaitAsync(before + 3, Cancellation);
        cluster.Proposer.OnTermApplied(cluster.Raft.Term, lastSkipped: 0);

        var results = await writes;
        Assert.Equal([before + 1, before + 2], results[..2].Select(kept => Assert.IsType<Proposal.Done>(kept).Index));
        Assert.All(results[2..], lost => Assert.IsType<Proposal.NotLeader>(lost));
    }

    [Fact]
    public async Task Far_successor_gets_more_than_an_election_timeout_to_take_over()
    {
        var (time, timeout) = (new FakeTimeProvider(), TimeSpan.FromMinutes(1));
        await using var cluster = await LeadAsync(roundTrip: timeout / 4);
        var options = new ConsensusOptions
        {
            Self = cluster.Core.KnownLeader.Leader!,
            Members = [],
            ClusterId = 1,
            ElectionTimeout = timeout,
        };
        var handOver = new HandOver(
            cluster.Raft,
            cluster.Log,
            cluster.Core.Peers,
            cluster.Proposer,
            cluster.Core.KnownLeader.Watch,
            () => cluster.LeaderTerm,
            options,
            time
        );
        var transfer = handOver.ToAsync("n2", Cancellation);
        Assert.Single(cluster.Peers["n2"].Orders);

        time.Advance(timeout * 2);
        await cluster.HearOfLeaderAsync(cluster.LeaderTerm + 1);

        Assert.Equal("n2", Assert.IsType<LeadershipResult.Done>(await transfer).Leader!.Id);
    }

    [Theory]
    [InlineData(0, 1L << 40)]
    [InlineData(0.4, 1L << 40)]
    [InlineData(2, 100L << 20)]
    [InlineData(150, 100L << 20)]
    public async Task Writes_share_an_entry_if_the_majority_is_near_or_the_disk_tight(double roundTrip, long free)
    {
        await using var cluster = await LeadAsync(TimeSpan.FromMilliseconds(roundTrip));
        using var rows = new ModelStore();
        var disk = new DiskSpace(0, 0, 0, 0, IsLow: false) with { Free = free };
        cluster.Proposer.Admission = new DiskAdmission("n1", rows, _ => disk, static () => null);
        var replies = HoldReplies(cluster);
        var before = cluster.LastIndex;

        var writes = Write(cluster, 10);

        Assert.Equal((before + 1, 9), (cluster.LastIndex, cluster.Proposer.Waiting.Count));
        replies.SetResult();
        Assert.All(await writes, write => Assert.IsType<Proposal.Done>(write));
    }

    [Fact]
    public async Task Slow_member_gets_the_newest_end_of_the_log_in_one_request()
    {
        await using var cluster = await LeadAsync(TimeSpan.Zero);
        var (slow, replies) = (cluster.Peers["n3"], new TaskCompletionSource());
        var requests = new ConcurrentQueue<AppendRequest>();
        slow.OnAppend = async request =>
        {
            requests.Enqueue(request);
            await replies.Task;
            return slow.Take(request);
        };
        for (var at = 0; at < 30; at++)
        {
            await Write(cluster, 1);
        }

        replies.SetResult();

        await Eventually.HoldsAsync("it catches up", () => slow.LastIndex == cluster.LastIndex);
        var second = requests.ElementAt(1);
        Assert.Equal((cluster.LastIndex, cluster.LastIndex), (second.Entries[^1].Index, second.Committed));
    }

    [Fact]
    public async Task Read_passes_a_large_entry_and_its_heartbeat_commits_nothing()
    {
        await using var cluster = await LeadAsync(_far);
        var arrives = new TaskCompletionSource();
        foreach (var peer in cluster.Peers.Values)
        {
            peer.OnAppend = async request =>
            {
                await arrives.Task;
                return peer.Take(request);
            };
        }

        var before = cluster.LastIndex;
        var large = TestCluster.Put("large", new string('v', 1 << 20));
        var write = cluster.Proposer.ProposeAsync(large, Durability.Quorum, Cancellation);

        Assert.Equal(before, await cluster.Proof.GetAsync(Cancellation));
        Assert.Equal(before, await cluster.Proof.GetAsync(Cancellation));
        arrives.SetResult();
        Assert.IsType<Proposal.Done>(await write);
    }

    [Fact]
    public async Task Read_at_a_near_leader_goes_on_while_any_one_voter_hangs()
    {
        foreach (var hanging in (string[])["n2", "n3"])
        {
            await using var cluster = await LeadAsync(TimeSpan.Zero);
            cluster.Peers[hanging].OnAppend = _ => new TaskCompletionSource<AppendReply>().Task;

            Assert.Equal(cluster.LastIndex, await cluster.Proof.GetAsync(Cancellation));
            Assert.Equal(cluster.LastIndex, await cluster.Proof.GetAsync(Cancellation));
        }
    }

    [Fact]
    public void Far_member_is_told_of_a_commit_at_once_and_a_near_one_later()
    {
        var (window, view) = Streaming(last: 5);
        Reply(window, Send(window, view)!.Value, HeartbeatResult.Replicated);
        view = view with { Committed = 5 };

        Assert.Null(Send(window, view with { RoundTrip = TimeSpan.Zero }));
        Assert.Equal(5, Send(window, view)?.Committed);
        Assert.Null(Send(window, view));
    }

    [Fact]
    public void Reply_confirms_no_read_that_began_after_its_request()
    {
        var (window, view) = Streaming(last: 5);
        var earlier = Send(window, view with { Read = 1 })!.Value;
        window.Want(read: 2, committed: 0);
        var later = Send(window, view with { Read = 2 })!.Value;

        Reply(window, earlier, HeartbeatResult.Replicated);
        Assert.Equal(1, window.ConfirmedRead);
        Reply(window, later, HeartbeatResult.Replicated);
        Assert.Equal(2, window.ConfirmedRead);
    }

    [Fact]
    public void Reply_from_before_a_rejection_acknowledges_nothing()
    {
        var (window, view) = Streaming(last: 5);
        var late = Send(window, view)!.Value;
        view = view with { Last = 9 };
        Reply(window, Send(window, view)!.Value, HeartbeatResult.Rejected, lastIndex: 0);
        Assert.Null(Send(window, view));

        Reply(window, late, HeartbeatResult.Replicated);

        Assert.Equal((0L, 0L), (window.Match, Send(window, view)!.Value.Previous));
        Assert.Null(Send(window, view with { Last = 12 }));
    }

    [Fact]
    public void Long_conflicting_log_is_found_in_few_probes()
    {
        var window = new AppendWindow(term: 3, next: 2000, chunkBytes: 1 << 20);
        var view = new LeaderView(First: 1, Last: 2000, Committed: 0, Read: 0, _far, Now: default);
        var probes = 0;

        for (; Send(window, view) is { Previous: > 1000 } probe; probes++)
        {
            Reply(window, probe, HeartbeatResult.Rejected, lastIndex: 5000);
        }

        Assert.Equal(10, probes);
    }

    [Fact]
    public void Entries_of_a_snapshot_are_not_sent_after_it()
    {
        var window = new AppendWindow(term: 3, next: 20, chunkBytes: 1 << 20);
        var view = new LeaderView(First: 20, Last: 90, Committed: 90, Read: 0, _far, Now: default);
        var rejected = new AppendReply(3, LastIndex: 5, (byte)HeartbeatResult.Rejected);
        Assert.True(window.OnReply(Send(window, view)!.Value, rejected, first: 20));

        window.OnHeartbeatDue();
        Reply(window, Send(window, view)!.Value, HeartbeatResult.Replicated, lastIndex: 87);

        Assert.Equal((87L, 19L), (Send(window, view)!.Value.Previous, window.Match));
    }

    [Fact]
    public void Entries_in_flight_end_at_the_window()
    {
        var (window, view) = Streaming(last: 1);
        var sent = 0;

        while (
            Send(window, view with { Last = 2 + sent, Now = TimeSpan.FromSeconds(sent) }, bytes: 1 << 20) is not null
        )
        {
            sent++;
        }

        Assert.Equal(AppendWindow.MaxBytes >> 20, sent);
    }

    private static async Task<ScriptedCluster> LeadAsync(TimeSpan roundTrip)
    {
        var cluster = await ScriptedCluster.LeadAsync(
            3,
            prepare: nodes => nodes.Peers["n2"].RoundTrip = nodes.Peers["n3"].RoundTrip = roundTrip,
            batches: 1
        );
        await Write(cluster, 1);
        await cluster.Proposer.DrainAsync();
        await Eventually.HoldsAsync(
            "all have the log",
            () => cluster.Core.Peers.Others.All(peer => peer.MatchIndex(cluster.LeaderTerm) == cluster.LastIndex)
        );
        return cluster;
    }

    /// <summary>The others take what they are sent, and reply only when the result is set.</summary>
    private static TaskCompletionSource HoldReplies(ScriptedCluster cluster)
    {
        var replies = new TaskCompletionSource();
        foreach (var peer in cluster.Peers.Values)
        {
            peer.OnAppend = async request =>
            {
                var reply = peer.Take(request);
                await replies.Task;
                return reply;
            };
        }

        return replies;
    }

    private static Outcome OutcomeOf(Proposal write) => Assert.IsType<Proposal.Done>(write).Outcome;

    private static Task<Proposal[]> Write(ScriptedCluster cluster, int count) =>
        Task.WhenAll(
            Enumerable
                .Range(0, count)
                .Select(at =>
                    cluster
                        .Proposer.ProposeAsync(TestCluster.Put($"{at}", "1"), Durability.Quorum, Cancellation)
                        .AsTask()
                )
        );

    /// <summary>A window to a far member that has accepted entry 1, and a leader with a longer log.</summary>
    private static (AppendWindow Window, LeaderView View) Streaming(long last)
    {
        var window = new AppendWindow(term: 3, next: 1, chunkBytes: 1 << 20);
        var view = new LeaderView(First: 1, Last: 1, Committed: 0, Read: 0, _far, Now: default);
        Reply(window, Send(window, view)!.Value, HeartbeatResult.Replicated);
        return (window, view with { Last = last });
    }

    private static Append? Send(AppendWindow window, LeaderView view, int bytes = 100)
    {
        if (window.Plan(view, out _) is not { } plan)
        {
            return null;
        }

        var append = plan with { Bytes = plan.Last > plan.Previous ? bytes : 0 };
        Assert.True(window.TrySend(append, view));
        return append;
    }

    private static void Reply(AppendWindow window, Append append, HeartbeatResult result, long? lastIndex = null) =>
        Assert.False(window.OnReply(append, new AppendReply(3, lastIndex ?? append.Last, (byte)result), first: 1));
}
