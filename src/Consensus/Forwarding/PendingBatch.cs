using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Forwarding;

/// <summary>
/// A batch in a <see cref="ForwardingQueue"/>, and the task that its caller awaits. If the caller cancels, the batch is
/// withdrawn, unless it was already sent. The task's result is null if the batch must be forwarded in another way.
/// </summary>
internal sealed class PendingBatch(ProposalBatch batch)
    : TaskCompletionSource<Proposal[]?>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    private const int Waiting = 0;
    private const int Sent = 1;
    private const int Cancelled = 2;

    private int _state;

    public ProposalBatch Batch => batch;

    public long Bytes { get; } = batch.Transactions.Sum(transaction => (long)transaction.Length);

    /// <summary>The timestamp of its frame while that is in flight; otherwise 0. The queue's lock guards it.</summary>
    public long InFlightSince { get; set; }

    /// <summary>Marks the batch as sent. Returns false if its caller has cancelled.</summary>
    public bool TryMarkSent() => Interlocked.CompareExchange(ref _state, Sent, Waiting) == Waiting;

    /// <summary>Ends the caller's wait. An unsent batch is rejected; the outcome of a sent one is unknown.</summary>
    public void Cancel()
    {
        if (Interlocked.CompareExchange(ref _state, Cancelled, Waiting) == Waiting)
        {
            // NotLeader is the result that says that nothing was appended, so that a retry is safe.
            CompleteAll(new Proposal.NotLeader());
        }
        else
        {
            CompleteAll(new Proposal.Unknown("the leader did not respond in time"));
        }
    }

    public void CompleteAll(Proposal response) =>
        TrySetResult([.. Enumerable.Repeat(response, batch.Transactions.Count)]);
}
