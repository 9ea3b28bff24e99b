using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Creates a lease. If the cluster can't use the entry format that records the lease's creator, the write is tried once
/// more without the creator.
/// </summary>
internal sealed class LeaseGrant(Operation.GrantLease grant) : Write
{
    private bool _usesOlderFormat;

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Write);

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request) =>
        request.Node.WriteMemoryLimits.RejectLease(request) is { } full
            ? Plan.Reject(full)
            : Plan.Propose(
                EntryCodec.EncodeTransaction(Transaction.Of(_usesOlderFormat ? grant with { On = [] } : grant))
            );

    /// <inheritdoc/>
    public override bool TryUseOlderFormat()
    {
        if (_usesOlderFormat)
        {
            return false;
        }

        _usesOlderFormat = true;
        return true;
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.LeaseGranted lease] } => new Result.LeaseGranted(
                outcome.Revision,
                lease.Id,
                lease.TtlMs
            ),
            _ => throw new InvariantException($"no answer for {outcome}"),
        };
}
