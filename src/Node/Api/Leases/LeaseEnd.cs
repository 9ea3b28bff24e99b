using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Ends a lease, with its rows and locks.</summary>
internal sealed class LeaseEnd(long id) : Write
{
    /// <inheritdoc/>
    public override bool RemovesMany => true;

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Permissions.Write);

    /// <summary>Checks access to the lease here, because the leader catches up before it rejects a write.</summary>
    public override Plan Prepare(RequestContext request) =>
        RequestAccess.CheckLeaseEnd(request, id) is { } problem
            ? Plan.Reject(problem)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([id], Term: 0))));

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Results: [OperationResult.LeasesEnded { Leases: 0 }] } => new Result.Rejected(
                LeaseChecks.Absent(id) with
                {
                    Revision = outcome.Revision,
                }
            ),
            Outcome.Transacted { Results: [OperationResult.LeasesEnded ended] } => new Result.Dropped(
                outcome.Revision,
                ended.Rows
            ),
            _ => throw new InvariantException($"no answer for {outcome}"),
        };
}
