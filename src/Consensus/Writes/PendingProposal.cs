using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>One proposal, and the task that its caller awaits. The first result that is set wins.</summary>
internal sealed class PendingProposal(ReadOnlyMemory<byte> transaction, Durability durability)
    : TaskCompletionSource<Proposal>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    private Batch? _batch;

    public ReadOnlyMemory<byte> Transaction => transaction;

    public Durability Durability => durability;

    /// <inheritdoc cref="EntryCost.MaxCostOf(ReadOnlySpan{byte})"/>
    public long WorstCost { get; init; }

    /// <summary>Why it was left out of the next entry; null when it is not rejected.</summary>
    public Proposal.NoSpace? Rejection { get; set; }

    /// <summary>The batch it travels in; null while it waits.</summary>
    public Batch? Batch
    {
        get => Volatile.Read(ref _batch);
        set => Volatile.Write(ref _batch, value);
    }
}

/// <summary>
/// The proposals that share a log entry, and the request id by which the applied entry is matched to them.
/// </summary>
internal sealed class Batch(RequestId id, PendingProposal[] proposals)
{
    private int _slotHeld = 1;
    private int _waiting = proposals.Length;

    public RequestId Id => id;

    public PendingProposal[] Proposals => proposals;

    /// <summary>The term of its entry.</summary>
    public long Term { get; set; }

    /// <summary>When its entry was made.</summary>
    public long ProposedAt { get; set; }

    /// <summary>When the application of its entry began; 0 when it is not known to have.</summary>
    public long AppliedFrom { get; set; }

    /// <summary>When that ended; 0 unless tracing is on.</summary>
    public long AppliedBy { get; set; }

    /// <summary>Releases the batch's in-flight slot. Returns true for the first call only.</summary>
    public bool ReleaseSlot() => Interlocked.Exchange(ref _slotHeld, 0) == 1;

    /// <summary>Records that one proposal's caller no longer waits. Returns true when it was the last.</summary>
    public bool Abandon() => Interlocked.Decrement(ref _waiting) == 0;
}
