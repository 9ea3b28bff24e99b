using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The write behind <c>PATCH …?ttl=30m</c>: changes when a row expires, and keeps its value. A row expires with its
/// lease, so this moves it to a new one.
/// </summary>
/// <param name="ttlMs">The new lease's TTL; 0 for no lease, so that the row never expires.</param>
internal sealed class RowTouch(string table, byte[] key, long ttlMs) : TableWrite(table)
{
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableName, key);

    protected override Operation RowRewrite =>
        new Operation.Rewrite(TableName, key, Value: null, Lease: 0) { TtlMs = ttlMs };

    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        // Other clusters that share the table would see this as a write of the value, which could undo their concurrent
        // delete.
        if (!found.Definition.Sites.IsEmpty)
        {
            return Plan.Reject(
                Problem.Malformed(
                    "ttl",
                    "a PATCH can't change a row's expiry in a shared table: keep the row's lease alive, or PUT it "
                        + "with a ttl"
                )
            );
        }

        var exists = Condition.OnNumber(TableName, key, ConditionSubject.Revision, Comparison.Greater, 0);
        return Propose(found, key, [exists, Condition.From(TableName, key, request.Options.When)], RowRewrite);
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted { Succeeded: true, Results: [OperationResult.Written written] } => new Result.Written(
                outcome.Revision,
                written.Version,
                written.Lease
            ),
            // If the caller's own precondition holds, it was the condition that the row exists that failed.
            Outcome.Transacted { Succeeded: false } rejected => new Result.Rejected(
                request.Options.When.Accepts(RowRevisionOf(rejected))
                    ? Rejections.Absent(rejected.Revision)
                    : Rejections.Precondition(request.Options, rejected.Revision, RowRevisionOf(rejected))
            ),
            _ => throw Expect.Unhandled(outcome),
        };
}
