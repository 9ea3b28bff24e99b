using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Removes the rows of a range.</summary>
internal sealed class RangeWrite(string table, KeyRange range) : RangeRemoval(table, range)
{
    private SharedRangeSteps? _steps;

    /// <summary>A user-defined table must exist.</summary>
    protected override Transaction BaseTransaction =>
        TableName == TableNames.KeyValue
            ? new Transaction([], [], [], [])
            : new Transaction(
                [],
                [
                    Condition.OnNumber(
                        SystemTables.Tables,
                        Encoding.UTF8.GetBytes(TableName),
                        ConditionSubject.Exists,
                        Comparison.Equal,
                        1
                    ),
                ],
                [],
                []
            );

    protected override byte[] OneByOne =>
        TableName == TableNames.KeyValue
            ? EntryCodec.EncodeTransaction(new Command.DeleteRange(TableName, Range.Start, Range.End))
            : base.OneByOne;

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? caller.Require(TableName, Range);

    /// <inheritdoc/>
    public override ValueTask<Decision> DecideAsync(RequestContext request, IdempotencyOptions? key, Deadline deadline)
    {
        _steps = TableName == TableNames.KeyValue ? null : new SharedRangeSteps(TableName, Range);
        return _steps?.AreNeeded(request) == true
            ? _steps.RunAsync(request, key, deadline)
            : base.DecideAsync(request, key, deadline);
    }

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Deleted deleted => new Result.RangeDeleted(deleted.Revision, deleted.Count),
            Outcome.Transacted { Succeeded: false } none => new Result.Rejected(
                TableChecks.Absent(TableName) with
                {
                    Revision = none.Revision,
                }
            ),
            // The table was created without a leader while this request was on its way, so its rows are not in the log.
            Outcome.Transacted { Results: [OperationResult.RangeDeleted { Count: 0 }] }
                when RequestRouter.Leaderless(request.Node, TableName) is { } leaderless => new Result.Rejected(
                ReplicaRejections.NoRangeDelete(leaderless)
            ),
            Outcome.Transacted { Results: [OperationResult.RangeDeleted deleted] } transacted =>
                new Result.RangeDeleted(transacted.Revision, deleted.Count + (_steps?.Removed ?? 0)),
            _ => throw new InvariantException($"no answer for {outcome}"),
        };
}
