using System.Threading.Channels;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Forwarding;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Forwarding;

/// <summary>What a follower says of a write that the leader did, did not, or may have proposed.</summary>
public sealed class ForwardingQueueTests : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    private readonly FakeTimeProvider _time = new();
    private readonly ScriptedPeer _leader = new();
    private readonly Queue<(
        IReadOnlyList<ProposalBatch> Parcels,
        TaskCompletionSource<Proposal[]?[]> Answer
    )> _frames = [];

    public ForwardingQueueTests() =>
        _leader.OnPropose = batches =>
        {
            var answer = new TaskCompletionSource<Proposal[]?[]>();
            _frames.Enqueue((batches, answer));
            return answer.Task;
        };

    public void Dispose() => _leader.Dispose();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Batch_for_a_far_leader_does_not_wait_for_the_frame_before_it()
    {
        var (first, frames) = (new TaskCompletionSource<Proposal[]?[]>(), 0);
        Proposal[]?[] response =
        [
            [new Proposal.Overloaded()],
        ];
        var far = new ScriptedPeer
        {
            RoundTrip = TimeSpan.FromMilliseconds(150),
            OnPropose = _ => ++frames == 1 ? first.Task : Task.FromResult(response),
        };
        var queue = QueueTo(far, 1000);
        var batch = new ProposalBatch(Transactions: [new byte[1]], Wait: TimeSpan.FromMinutes(1));

        var earlier = queue.ProposeAsync(batch, TestContext.Current.CancellationToken);

        Assert.Same(response[0], await queue.ProposeAsync(batch, TestContext.Current.CancellationToken));
        first.SetResult(response);
        Assert.Same(response[0], await earlier);
    }

    [Fact]
    public async Task Proposals_that_come_during_a_frame_share_the_next_frame()
    {
        var queue = QueueTo(_leader, 1000);
        var first = Propose(queue, 1);
        var others = new[] { Propose(queue, 2, 3), Propose(queue, 4) };
        AnswerNext([1]);
        await WrittenAsync(first, 1);

        AnswerNext([2, 3], [4]);
        await WrittenAsync(others[0], 2, 3);
        await WrittenAsync(others[1], 4);
        Assert.Empty(_frames);
    }

    [Fact]
    public async Task Proposal_is_unknown_if_sent_and_may_go_another_way_if_not()
    {
        var queue = QueueTo(_leader, 1000);
        var sent = Propose(queue, 1);
        _frames.Dequeue().Answer.SetException(new PeerUnavailableException("it broke off") { IsSent = true });
        Assert.Equal(new Proposal.Unknown("it broke off"), await OnlyAsync(sent));

        var unsent = Propose(queue, 2);
        _frames.Dequeue().Answer.SetException(new PeerUnavailableException("nobody is there"));
        Assert.Null(await unsent);
    }

    [Fact]
    public async Task Cancelled_proposal_tells_whether_it_was_sent_and_is_not_sent_later()
    {
        using var expiry = new CancellationTokenSource();
        var queue = QueueTo(_leader, 1000);
        var sent = queue.ProposeAsync(ParcelOf(1), expiry.Token).AsTask();
        var waiting = queue.ProposeAsync(ParcelOf(2), expiry.Token).AsTask();
        var patient = Propose(queue, 3);
        await expiry.CancelAsync();
        Assert.IsType<Proposal.Unknown>(await OnlyAsync(sent));
        Assert.IsType<Proposal.NotLeader>(await OnlyAsync(waiting));

        AnswerNext([1]);
        AnswerNext([3]);
        await WrittenAsync(patient, 3);
    }

    [Fact]
    public async Task New_leader_releases_waiting_writes_and_sent_ones_are_still_answered()
    {
        var queue = QueueTo(_leader, 1000);
        var sent = Propose(queue, 1);
        var waiting = Propose(queue, 2);
        queue.Close();
        Assert.IsType<Proposal.NotLeader>(await OnlyAsync(waiting));
        Assert.IsType<Proposal.NotLeader>(await OnlyAsync(Propose(queue, 3)));

        AnswerNext([1]);
        await WrittenAsync(sent, 1);
        Assert.Empty(_frames);
    }

    [Fact]
    public async Task More_than_may_wait_is_refused_and_there_is_room_again_once_it_was_sent()
    {
        var queue = QueueTo(_leader, 2);
        var sent = Propose(queue, 1);
        var waiting = Propose(queue, 2, 3);
        Assert.IsType<Proposal.Overloaded>(await OnlyAsync(Propose(queue, 4)));

        AnswerNext([1]);
        var next = Propose(queue, 5);
        AnswerNext([2, 3]);
        AnswerNext([5]);
        await WrittenAsync(sent, 1);
        await WrittenAsync(waiting, 2, 3);
        await WrittenAsync(next, 5);
    }

    [Fact]
    public async Task Frame_to_a_replaced_leader_is_unknown_and_no_other_follows()
    {
        using var replaced = new CancellationTokenSource();
        var queue = new ForwardingQueue(_leader, 1000, _patience, _time) { WhenReplaced = () => replaced.Token };
        var sent = Propose(queue, 1);
        var waiting = Propose(queue, 2);

        await replaced.CancelAsync();

        Assert.IsType<Proposal.Unknown>(await OnlyAsync(sent));
        Assert.Null(await waiting);
        Assert.Single(_frames);
    }

    [Fact]
    public async Task Overdue_frame_keeps_large_writes_out_and_its_retry_is_a_probe()
    {
        var key = new IdempotencyOptions("once", default, 60_000, 100);
        var put = TestCluster.Put("a", new string('a', 64 << 10));
        var keyed = new ProposalBatch([EntryCodec.EncodeInEnvelope(key, [], put)], _patience);
        var frames = Channel.CreateUnbounded<(ProposalBatch Batch, TaskCompletionSource<Proposal[]?[]> Answer)>();
        _leader.OnPropose = batches =>
        {
            var answer = new TaskCompletionSource<Proposal[]?[]>();
            frames.Writer.TryWrite((Assert.Single(batches), answer));
            return answer.Task;
        };
        var queue = QueueTo(_leader, 1 << 20);
        using var expiry = new CancellationTokenSource();
        var first = queue.ProposeAsync(keyed, expiry.Token).AsTask();
        await expiry.CancelAsync();
        Assert.IsType<Proposal.Unknown>(await OnlyAsync(first));
        _time.Advance(_patience * 2);

        var other = queue.ProposeAsync(new ProposalBatch([put], _patience), Cancellation).AsTask();
        var retry = queue.ProposeAsync(keyed, Cancellation).AsTask();

        Assert.IsType<Proposal.Overloaded>(await OnlyAsync(other));
        await RespondAsync(keyed.Transactions[0], new Proposal.Overloaded());

        // The leader has rejected the first attempt, so the probe finds nothing, and the whole write follows.
        await RespondAsync(
            KeyProbe.Encode(key),
            new Proposal.Done(new Outcome.Failed(1, FailureKind.TableChanged, 0, ""), 1, 1)
        );
        await RespondAsync(keyed.Transactions[0], new Proposal.Done(new Outcome.Written(2, 1), 2, 1));
        await WrittenAsync(retry, 2);

        async Task RespondAsync(ReadOnlyMemory<byte> expected, Proposal response)
        {
            var (batch, answer) = await frames.Reader.ReadAsync(Cancellation);
            Assert.Equal(expected.ToArray(), Assert.Single(batch.Transactions).ToArray());
            answer.SetResult([
                [response],
            ]);
        }
    }

    private ForwardingQueue QueueTo(IPeerLink leader, long maxWaitingBytes) =>
        new(leader, maxWaitingBytes, _patience, _time);

    private static ProposalBatch ParcelOf(params byte[] transactions) =>
        new([.. transactions.Select(one => (ReadOnlyMemory<byte>)new[] { one })], TimeSpan.FromSeconds(1));

    private static Task<Proposal[]?> Propose(ForwardingQueue queue, params byte[] transactions) =>
        queue.ProposeAsync(ParcelOf(transactions), Cancellation).AsTask();

    private static async Task<Proposal> OnlyAsync(Task<Proposal[]?> answers) => Assert.Single((await answers)!);

    private static async Task WrittenAsync(Task<Proposal[]?> answers, params long[] revisions) =>
        Assert.Equal(
            revisions,
            (await answers)!.Select(answer => Assert.IsType<Proposal.Done>(answer).Outcome.Revision)
        );

    /// <summary>Answers the next frame, which must hold these.</summary>
    private void AnswerNext(params byte[][] batches)
    {
        var (sent, answer) = _frames.Dequeue();
        Assert.Equal(batches, sent.Select(batch => batch.Transactions.Select(one => one.Span[0]).ToArray()));
        answer.SetResult([
            .. batches.Select(batch =>
                batch.Select(one => (Proposal)new Proposal.Done(new Outcome.Written(one, 1), one, 1)).ToArray()
            ),
        ]);
    }
}
