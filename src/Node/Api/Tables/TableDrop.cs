using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Removes a table and all of its rows, in one revision.</summary>
internal sealed class TableDrop(string table, Precondition when) : RangeRemoval(table, KeyRange.All)
{
    // Removes the names of the table's dropped columns and indexes.
    private Operation[] _forgetDrops = [];

    /// <summary>
    /// Deletes the table's definition if the precondition holds. The base class adds the removal of the rows. Otherwise
    /// it reads the definition's revision, for the error message.
    /// </summary>
    protected override Transaction BaseTransaction
    {
        get
        {
            var key = Encoding.UTF8.GetBytes(TableName);
            return new Transaction(
                Requires: [],
                If: Condition.From(SystemTables.Tables, key, when) is { } condition ? [condition] : [],
                Then: [new Operation.Delete(SystemTables.Tables, key), .. _forgetDrops],
                Else: [new Operation.Range(SystemTables.Tables, key, (byte[])[.. key, 0], Limit: 1, KeysOnly: true)]
            );
        }
    }

    /// <summary>
    /// Drops a table. For a table without a leader, the durability <c>leader</c> is raised to quorum, because its
    /// replicas would otherwise continue to acknowledge writes.
    /// </summary>
    public static ValueTask RunAsync(RequestContext request, string table, Precondition when)
    {
        if (
            request.Options.Durability == Durability.Leader
            && RequestRouter.Leaderless(request.Node, table) is not null
        )
        {
            request.Options.Durability = Durability.Quorum;
        }

        return WritePath.RunAsync(request, new TableDrop(table, when), body: default);
    }

    public override ValueTask<Decision> DecideAsync(RequestContext request, IdempotencyOptions? key, Deadline deadline)
    {
        using (var rows = request.ReadRows())
        {
            _forgetDrops = ProtectedDrops.ForgetAll(rows, TableName);
        }

        return base.DecideAsync(request, key, deadline);
    }

    /// <summary>
    /// Turns the outcome into the response: the table was dropped, did not exist, or failed the precondition.
    /// </summary>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted
            {
                Succeeded: true,
                Results: [OperationResult.Deleted { Existed: true }, .., OperationResult.RangeDeleted rows]
            } done => AfterReplicasKnow(request, new Result.Dropped(done.Revision, rows.Count)),
            Outcome.Transacted { Succeeded: true } absent => new Result.Rejected(
                TableChecks.Absent(TableName) with
                {
                    Revision = absent.Revision,
                }
            ),
            Outcome.Transacted { Succeeded: false } rejected => new Result.Rejected(
                TableRejection.Of(request, rejected)
            ),
            _ => throw Expect.Unhandled(outcome),
        };

    /// <summary>
    /// A table that was shared with other clusters may retain row versions that lost a conflict. They must not appear
    /// in a later table of this name, and only a <see cref="Clearing"/> (the bulk removal of a range) removes them.
    /// </summary>
    protected override bool NeedsClearing(IStateMachine store) => store.Conflicts.Lost.ContainsKey(TableName);

    /// <summary>
    /// The log does not order the writes of a table without a leader, so its drop is complete only when the replicas
    /// know of it.
    /// </summary>
    private Result AfterReplicasKnow(RequestContext request, Result.Dropped dropped)
    {
        using var rows = request.ReadRows();
        var before = dropped.Revision - 1;

        // The definition is gone now, so read it as it was just before the drop, unless that revision is compacted.
        var old = before >= rows.OldestRevision ? request.Node.Definitions.Find(rows, TableName, before) : null;
        if (old is not { Definition.Leaderless: not null })
        {
            return dropped;
        }

        return new Result.Pending(request.Node.Leaderless!.ConfirmDropAsync(request, rows, old, dropped));
    }
}
