using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>One proposal, and the task that its caller awaits. The first result that is set wins.</summary>
internal sealed class PendingProposal(ReadOnlyMemory<byte> transaction, Durability durability)
    : TaskCompletionSource<Proposal>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    private Batch? _batch;

    public ReadOnlyMemory<byte> Transaction => transaction;

    public Durability Durability => durability;

    /// <summary>Null if it was not forwarded.</summary>
    public ProposalOrigin? Origin { get; init; }

    /// <summary>An upper bound on the disk space that applying it needs, whatever the rows are.</summary>
    public long WorstCost { get; init; }

    /// <summary>Set if it was left out of the next entry for lack of disk space; otherwise null.</summary>
    public Proposal.NoSpace? Rejection { get; set; }

    /// <summary>The batch it travels in; null while it waits.</summary>
    public Batch? Batch
    {
        get => Volatile.Read(ref _batch);
        set => Volatile.Write(ref _batch, value);
    }
}

/// <summary>
/// The proposals that share a log entry, and the request id by which the applied entry is matched to them. Its times
/// are timestamps of the monotonic clock.
/// </summary>
internal sealed class Batch(RequestId id, PendingProposal[] proposals)
{
    // Only a limited number of entries may be in flight. This is 1 while the batch holds one of those slots.
    private int _slotHeld = 1;
    private int _waitingCallers = proposals.Length;

    public RequestId Id => id;

    public PendingProposal[] Proposals => proposals;

    /// <summary>The bytes of its transactions.</summary>
    public long Bytes { get; set; }

    public long WorstCost { get; set; }

    public long Term { get; set; }

    /// <summary>The last index of the log before its entry was appended.</summary>
    public long After { get; set; }

    public long ProposedAt { get; set; }

    /// <summary>When this node started to apply its entry; 0 until that is reported.</summary>
    public long ApplyStartedAt { get; set; }

    /// <summary>When that ended; 0 unless tracing is on.</summary>
    public long ApplyEndedAt { get; set; }

    /// <summary>Whether its entry is still in flight.</summary>
    public bool HoldsSlot => Volatile.Read(ref _slotHeld) == 1;

    /// <summary>Releases the batch's in-flight slot. Returns true for the first call only.</summary>
    public bool ReleaseSlot() => Interlocked.Exchange(ref _slotHeld, 0) == 1;

    /// <summary>Records that one proposal's caller no longer waits. Returns true when it was the last.</summary>
    public bool Abandon() => Interlocked.Decrement(ref _waitingCallers) == 0;
}
