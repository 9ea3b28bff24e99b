using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>A batch and who waits for its answers. Who waits no longer takes it out, unless it is on its way.</summary>
internal sealed class PendingBatch(ProposalBatch batch)
    : TaskCompletionSource<Proposal[]?>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    private const int Waiting = 0;
    private const int Sent = 1;
    private const int Left = 2;

    private int _state;

    public ProposalBatch Batch => batch;

    /// <summary>The bytes of its transactions.</summary>
    public long Bytes { get; } = batch.Transactions.Sum(transaction => (long)transaction.Length);

    /// <summary>Takes it along: false when nobody waits for it any more.</summary>
    public bool Take() => Interlocked.CompareExchange(ref _state, Sent, Waiting) == Waiting;

    /// <summary>Nobody waits any more.</summary>
    public void GiveUp()
    {
        if (Interlocked.CompareExchange(ref _state, Left, Waiting) == Waiting)
        {
            AnswerAll(new Proposal.NotLeader());
        }
        else
        {
            AnswerAll(new Proposal.Unknown("the leader did not respond in time"));
        }
    }

    /// <summary>The same answer for each of its transactions.</summary>
    public void AnswerAll(Proposal answer) => TrySetResult([.. Enumerable.Repeat(answer, batch.Transactions.Count)]);
}
