using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Creates a lease. If the cluster can't use the entry format that records the lease's creator, the write is tried once
/// more without the creator.
/// </summary>
internal sealed class LeaseGrant(Operation.GrantLease grant) : Write
{
    private bool _isOlder;

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Write);

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request) =>
        request.Node.MemoryForWrites.RefuseLease(request) is { } full
            ? Plan.Refuse(full)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(_isOlder ? grant with { On = [] } : grant)));

    /// <inheritdoc/>
    public override bool TryOlder()
    {
        if (_isOlder)
        {
            return false;
        }

        _isOlder = true;
        return true;
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) => outcome switch
    {
        Outcome.Transacted { Results: [OperationResult.LeaseGranted lease] } => new Result.LeaseGranted(outcome.Revision, lease.Id, lease.TtlMs),
        _ => throw new InvariantException($"no answer for {outcome}"),
    };
}
