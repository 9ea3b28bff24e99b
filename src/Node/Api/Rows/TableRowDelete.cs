using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Deletes a row outside <c>kv</c>. The log has no rows of a table without a leader, so a node that does not know of
/// such a table yet must not report that the row is absent.
/// </summary>
internal sealed class TableRowDelete(string table, RowWrite delete) : Write
{
    private static readonly TimeSpan _maxCatchUp = TimeSpan.FromMilliseconds(250);

    /// <summary>Creates the write that deletes a row of any table.</summary>
    public static Write Of(string table, byte[] key, Precondition when)
    {
        var delete = new RowWrite(key, EntryCodec.EncodeTransaction(new Command.Delete(table, key, when)));
        return table == TableNames.KeyValue ? delete : new TableRowDelete(table, delete);
    }

    /// <inheritdoc/>
    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, table, delete.Key);

    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request) =>
        HasLeader(request) == false
            ? Plan.Reject(TableChecks.NeedsLeader(table, "table") with { Retryable = true })
            : delete.Prepare(request);

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> PrepareOnFollower(RequestContext request) =>
        HasLeader(request) == true && request.Node.Sites?.HasIdentity != false
            ? delete.PrepareOnFollower(request)
            : default;

    /// <inheritdoc/>
    public override async ValueTask<bool> CanConcludeAsync(RequestContext request, Outcome outcome, Deadline deadline)
    {
        if (!FoundNoRow(outcome))
        {
            return true;
        }

        // The table that this node knows may have been dropped, and created again without a leader.
        if (request.Node.Store.Applied.Revision < outcome.Revision)
        {
            using var catchUp = Deadline.Start(
                TimeSpan.FromTicks(Math.Min(_maxCatchUp.Ticks, deadline.Remaining.Ticks / 2)),
                request.Node.Time
            );
            if (await request.Node.Gate.ConfirmAsync(catchUp.Token) != ReadGateResult.Open)
            {
                return false;
            }
        }

        return HasLeader(request) != false;
    }

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        // A new leader may have applied the definition only just before this entry.
        FoundNoRow(outcome) && Prepare(request).Rejection is { } rejection
            ? new Result.Rejected(rejection)
            : delete.Conclude(request, outcome);

    private static bool FoundNoRow(Outcome outcome) =>
        ((outcome as Outcome.Replayed)?.First ?? outcome) is Outcome.Absent or Outcome.Rejected { RowRevision: 0 };

    /// <summary>Whether the table has a leader; null when this node does not know the table.</summary>
    private bool? HasLeader(RequestContext request)
    {
        using var rows = request.Node.Store.Read();
        return request.Node.Definitions.Find(rows, table, rows.Position.Revision) is { } found
            ? found.Definition.Leaderless is null
            : null;
    }
}
