using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Creates a lease.</summary>
internal sealed class LeaseGrant(Operation.GrantLease grant) : Write
{
    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Right.Write);

    /// <summary>Proposes the lease, unless leases have used up their memory.</summary>
    public override Plan Prepare(RequestContext request) =>
        request.Node.WriteMemoryLimits.RejectLease(request) is { } noMemory
            ? Plan.Reject(noMemory)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(grant)));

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
