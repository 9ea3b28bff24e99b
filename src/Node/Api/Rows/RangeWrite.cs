using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Removes the rows of a range. The base class adds the removal to <see cref="BaseTransaction"/>: row by row if there
/// are few, otherwise all at once.
/// </summary>
internal sealed class RangeWrite(string table, KeyRange range) : RangeRemoval(table, range)
{
    /// <summary>The condition of the removal: a user-defined table must exist. The table kv always does.</summary>
    protected override Transaction BaseTransaction =>
        TableName == TableNames.KeyValue
            ? new Transaction(Requires: [], If: [], Then: [], Else: [])
            : new Transaction(
                Requires: [],
                If:
                [
                    Condition.OnNumber(
                        SystemTables.Tables,
                        Encoding.UTF8.GetBytes(TableName),
                        ConditionSubject.Exists,
                        Comparison.Equal,
                        1 // Exists is 1 for a row that exists, and 0 otherwise.
                    ),
                ],
                Then: [],
                Else: []
            );

    /// <summary>
    /// The encoded removal row by row. The table kv needs no condition, so a plain command is enough for it.
    /// </summary>
    protected override byte[] OneByOne =>
        TableName == TableNames.KeyValue
            ? EntryCodec.EncodeTransaction(new Command.DeleteRange(TableName, Range.Start, Range.End))
            : base.OneByOne;

    /// <summary>Whether it is only a step of a larger removal.</summary>
    public bool IsStep { get; init; }

    public override int? Part => IsStep ? null : 0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? caller.Require(TableName, Range);

    public override ValueTask<Decision> DecideAsync(RequestContext request, IdempotencyOptions? key, Deadline deadline)
    {
        // The table kv is never shared.
        var steps = TableName == TableNames.KeyValue ? null : new SharedRangeSteps(TableName, Range);
        return steps?.AreNeeded(request) == true
            ? steps.RunAsync(request, key, deadline)
            : base.DecideAsync(request, key, deadline);
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            // The outcome of the plain command for kv.
            Outcome.Deleted deleted => new Result.RangeDeleted(deleted.Revision, deleted.Count),
            // The condition failed, so the table does not exist.
            Outcome.Transacted { Succeeded: false } none => new Result.Rejected(
                TableChecks.Absent(TableName) with
                {
                    Revision = none.Revision,
                }
            ),
            // The table was created without a leader while this request was on its way, so its rows are not in the log.
            Outcome.Transacted { Results: [OperationResult.RangeDeleted { Count: 0 }] }
                when RequestRouter.Leaderless(request.Node, TableName) is { } leaderless => new Result.Rejected(
                TableChecks.NoRangeDelete(leaderless)
            ),
            Outcome.Transacted { Results: [OperationResult.RangeDeleted deleted] } transacted =>
                new Result.RangeDeleted(transacted.Revision, deleted.Count),
            _ => throw Expect.Unhandled(outcome),
        };
}
