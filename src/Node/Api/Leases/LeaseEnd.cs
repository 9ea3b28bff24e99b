using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Ends a lease, with its rows and locks.</summary>
internal sealed class LeaseEnd(long id) : Write
{
    /// <summary>True, because any number of rows may be on the lease.</summary>
    public override bool RemovesMany => true;

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) => caller.Require(Permissions.Write);

    /// <summary>
    /// Builds the transaction. Access to the lease is checked here and not in <see cref="Authorize"/>, because it
    /// depends on rows: a leader whose rows were stale catches up and calls this again before it rejects the write.
    /// <c>Term: 0</c> makes it apply in any Raft term. An expiry, in contrast, names the term of the leader that timed
    /// it.
    /// </summary>
    public override Plan Prepare(RequestContext request) =>
        (RequestAccess.CheckLeaseEnd(request, id) ?? request.Node.Sites.CheckLease(id, isRenewal: false)) is { } problem
            ? Plan.Reject(problem)
            : Plan.Propose(EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([id], Term: 0))));

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            // No lease was ended, so it did not exist.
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
            _ => throw Expect.Unhandled(outcome),
        };
}
