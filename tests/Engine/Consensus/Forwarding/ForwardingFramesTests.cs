using System.Collections.Immutable;
using CsCheck;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Forwarding;

/// <summary>What a follower sends the leader to propose, and what comes back.</summary>
public sealed class ForwardingFramesTests
{
    private static readonly Gen<ProposalBatch> _parcels = Gen.Select(
            Gen.Byte.Array[1, 40].Array[1, 5],
            Gen.Long[0, 3_600_000]
        )
        .Select(
            (transactions, wait) =>
                new ProposalBatch(
                    [.. transactions.Select(bytes => (ReadOnlyMemory<byte>)bytes)],
                    TimeSpan.FromMilliseconds(wait)
                )
        );

    private static readonly Gen<Outcome> _outcomes = Gen.OneOf<Outcome>(
        Gen.Select(Gen.Long[1, 99], Gen.Long[1, 9])
            .Select((revision, version) => new Outcome.Written(revision, version)),
        Gen.Long[1, 99].Select(revision => new Outcome.Absent(revision)),
        Gen.Select(Gen.Long[1, 99], Gen.Long[0, 99]).Select((revision, row) => new Outcome.Rejected(revision, row)),
        Gen.Long[1, 99].Select(revision => new Outcome.Failed(revision, FailureKind.QuotaExceeded, 0, "it is full"))
    );

    private static readonly Gen<Proposal> _answers = Gen.OneOf<Proposal>(
        Gen.Select(_outcomes, Gen.Long[1, 99], Gen.Long[1, 9])
            .Select((outcome, index, term) => new Proposal.Done(outcome, index, term)),
        Gen.Select(_outcomes, Gen.Long[1, 99], Gen.Long[1, 9])
            .Select((first, index, term) => new Proposal.Done(new Outcome.Replayed(index, first), index, term)),
        Gen.Long[1, 99].Select(revision => new Proposal.Done(new Outcome.KeyReused(revision), 7, 3)),
        Gen.Const(new Proposal.NotLeader()),
        Gen.Const(new Proposal.Overloaded()),
        Gen.Select(Gen.Int[2, 9], Gen.Int[1, 8]).Select((needed, current) => new Proposal.TooNew(needed, current)),
        Gen.String[Gen.Char.AlphaNumeric, 0, 20].Select(why => new Proposal.Unknown(why))
    );

    [Fact]
    public void Proposals_come_out_as_they_went_in() =>
        _parcels
            .Array[1, 6]
            .Seeded()
            .Sample(batches =>
            {
                var read = ForwardingFrames.ReadPropose(Write(batches));
                Assert.Equal(batches.Length, read.Length);
                for (var at = 0; at < batches.Length; at++)
                {
                    Assert.Equal(batches[at].Wait, read[at].Wait);
                    Assert.Equal(
                        batches[at].Transactions.Select(bytes => bytes.ToArray()),
                        read[at].Transactions.Select(bytes => bytes.ToArray())
                    );
                }
            });

    [Fact]
    public void Proposals_that_were_changed_on_their_way_are_rejected() =>
        Gen.Select(_parcels.Array[1, 3], Gen.Int[0, int.MaxValue])
            .Seeded()
            .Sample(
                (batches, where) =>
                {
                    var frame = Write(batches).ToArray();
                    frame[where % frame.Length] ^= 4;
                    Assert.Throws<InvalidDataException>(() => ForwardingFrames.ReadPropose(frame));
                }
            );

    [Fact]
    public void Answers_come_out_as_they_went_in() =>
        _answers
            .Array[1, 5]
            .Array[1, 5]
            .Seeded()
            .Sample(answers =>
            {
                ProposalBatch[] batches =
                [
                    .. answers.Select(batch => new ProposalBatch(new ReadOnlyMemory<byte>[batch.Length], default)),
                ];
                Proposal[]?[] some = [.. answers.Select((batch, at) => at == 1 ? null : batch)];
                Assert.Equal(
                    some,
                    ForwardingFrames.ReadProposeReply(
                        ForwardingFrames.ProposeReply(some).AsMemory(Frame.HeadLength),
                        batches
                    )
                );
            });

    [Fact]
    public void Leaders_mark_comes_with_each_applied_proposal()
    {
        var mark = new LeaderMark(SharedRevision: 7, Time: 9);
        var frame = ForwardingFrames.ProposeReply(
            [
                [new Proposal.Done(new Outcome.KeyReused(8), 3, 1)],
            ],
            mark
        );

        var read = ForwardingFrames.ReadProposeReply(
            frame.AsMemory(Frame.HeadLength),
            [new ProposalBatch(new ReadOnlyMemory<byte>[1], default)]
        );

        Assert.Equal(mark, Assert.IsType<Proposal.Done>(Assert.Single(read[0]!)).Leader);
    }

    [Fact]
    public void Long_answers_that_do_not_fit_into_the_frame_become_unknown()
    {
        var row = new Row(new byte[1], new byte[4 << 20], null, 1, 1, 1);
        Proposal read = new Proposal.Done(new Outcome.Transacted(1, true, [new OperationResult.Got(row)]), 1, 1);
        Proposal[] answers = [.. Enumerable.Repeat(read, 9), new Proposal.Done(new Outcome.Written(2, 1), 1, 1)];

        var frame = ForwardingFrames.ProposeReply([answers]);

        ProposalBatch[] asked = [new ProposalBatch(new ReadOnlyMemory<byte>[answers.Length], default)];
        var told = ForwardingFrames.ReadProposeReply(frame.AsMemory(Frame.HeadLength), asked)[0]!;
        Assert.InRange(frame.Length, 1, Frame.MaximumLength);
        Assert.Equal([5, 6, 7, 8], Enumerable.Range(0, told.Length).Where(at => told[at] is Proposal.Unknown));
    }

    [Fact]
    public void An_answer_to_something_else_is_rejected()
    {
        var frame = ForwardingFrames.ProposeReply([
            [new Proposal.NotLeader(), new Proposal.NotLeader()],
        ]);
        ProposalBatch[] one = [new ProposalBatch(ImmutableArray.Create<ReadOnlyMemory<byte>>(new byte[1]), default)];
        Assert.Throws<InvalidDataException>(() =>
            ForwardingFrames.ReadProposeReply(frame.AsMemory(Frame.HeadLength), one)
        );
    }

    private static ReadOnlyMemory<byte> Write(ProposalBatch[] batches)
    {
        var frame = new byte[ForwardingFrames.ProposeLength(batches)];
        ForwardingFrames.WritePropose(frame, batches);
        return frame.AsMemory(Frame.HeadLength);
    }
}
