using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Moves a row to a new lease, and keeps its value.</summary>
/// <param name="ttlMs">The lease's time; 0 for no lease.</param>
internal sealed class RowTouch(string table, byte[] key, long ttlMs) : TableWrite(table)
{
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, TableName, key);

    protected override Operation RowRewrite =>
        new Operation.Rewrite(TableName, key, Value: null, Lease: 0) { TtlMs = ttlMs };

    protected override Plan Prepare(RequestContext request, Table found, DefaultsContext moment)
    {
        // Other sites would get a write of the value, which could undo their concurrent delete.
        if (!found.Definition.Sites.IsEmpty)
        {
            return Plan.Reject(
                Problem.Malformed(
                    "ttl",
                    "a PATCH can't move the expiry in a shared table: keep the row's lease alive, or PUT it with a ttl"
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
            Outcome.Transacted { Succeeded: false } rejected => new Result.Rejected(
                request.Options.When.Accepts(RowRevisionOf(rejected))
                    ? Rejections.Absent(rejected.Revision)
                    : Rejections.Precondition(request.Options, rejected.Revision, RowRevisionOf(rejected))
            ),
            _ => throw new InvariantException($"no answer for {outcome}"),
        };
}
