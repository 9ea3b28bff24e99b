using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Creates a lease. If the cluster can't use the entry format that records the lease's creator, the write is tried once
/// more without the creator.
/// </summary>
internal sealed class LeaseGrant(Operation.GrantLease grant) : Write
{
    private bool _usesOlderFormat;

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Write);

    /// <summary>
    /// Proposes the lease, unless leases have used up their memory. <c>On</c> records the rows that the creator's token
    /// is limited to, which the older format can't hold.
    /// </summary>
    public override Plan Prepare(RequestContext request) =>
        request.Node.WriteMemoryLimits.RejectLease(request) is { } noMemory
            ? Plan.Reject(noMemory)
            : Plan.Propose(
                EntryCodec.EncodeTransaction(Transaction.Of(_usesOlderFormat ? grant with { On = [] } : grant))
            );

    /// <summary>
    /// Called when some member can't apply the entry. True means that it is prepared again, without the creator.
    /// </summary>
    public override bool TryUseOlderFormat()
    {
        if (_usesOlderFormat)
        {
            return false;
        }

        _usesOlderFormat = true;
        return true;
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.LeaseGranted lease] } => new Result.LeaseGranted(
                outcome.Revision,
                lease.Id,
                lease.TtlMs
            ),
            _ => throw Expect.Unhandled(outcome),
        };
}
