using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Deletes a row of a table other than <c>kv</c>, through the log. It wraps the plain delete, to guard against one
/// wrong response: "there is no such row" for a table without a leader.
/// </summary>
/// <remarks>
/// The log has no rows of such a table, so a delete through it always finds nothing. That can happen when the table was
/// created so recently that this node did not know it when it routed the request. The node then returns a retryable
/// error, or leaves the request to the leader.
/// </remarks>
internal sealed class TableRowDelete(string table, RowWrite delete) : Write
{
    private static readonly TimeSpan _maxCatchUp = TimeSpan.FromMilliseconds(250);

    /// <summary>Creates the write that deletes a row of any table.</summary>
    public static Write Of(string table, byte[] key, Precondition when)
    {
        var delete = new RowWrite(key, EntryCodec.EncodeTransaction(new Command.Delete(table, key, when)));
        return table == TableNames.KeyValue ? delete : new TableRowDelete(table, delete);
    }

    public override int? Part => 0;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        caller.Require(Right.Write) ?? RequestAccess.CheckRow(request, caller, table, delete.Key);

    protected override bool MayHaveCaused(Outcome first) =>
        first is not Outcome.Transacted { Results: [OperationResult.Merged] };

    public override Plan Prepare(RequestContext request) =>
        HasLeader(request) == false
            ? Plan.Reject(TableChecks.NeedsLeader(table, "table") with { Retryable = true })
            : delete.Prepare(request);

    /// <summary>
    /// Returns the transaction for a follower to forward. An empty result makes it forward the whole request instead.
    /// That happens if the follower does not know that the table has a leader. It also happens while a cluster that
    /// shares tables is still establishing its writer id, after a restore or a restart.
    /// </summary>
    public override ReadOnlyMemory<byte> PrepareOnFollower(RequestContext request) =>
        HasLeader(request) == true && request.Node.Sites.HasIdentity ? delete.PrepareOnFollower(request) : default;

    /// <summary>
    /// Whether a follower may respond from the outcome. If not, it forwards the whole request to the leader. It trusts
    /// "no such row" only once it has caught up, and does not find the table to be one without a leader.
    /// </summary>
    public override async ValueTask<bool> CanConcludeAsync(RequestContext request, Outcome outcome, Deadline deadline)
    {
        if (!FoundNoRow(outcome))
        {
            return true;
        }

        // The table that this node knows may have been dropped, and created again without a leader. So catch up first,
        // in at most half of the remaining time, which leaves the rest for forwarding.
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

    public override Result Conclude(RequestContext request, Outcome outcome) =>
        // Check the table again: a new leader may have applied its definition only just before this entry.
        FoundNoRow(outcome) && Prepare(request).Rejection is { } rejection
            ? new Result.Rejected(rejection)
            : delete.Conclude(request, outcome);

    /// <summary>
    /// Whether the delete found no row. With a precondition, that is a rejection with the row revision 0. For a
    /// replayed request, the stored first outcome counts.
    /// </summary>
    private static bool FoundNoRow(Outcome outcome) =>
        ((outcome as Outcome.Replayed)?.First ?? outcome) is Outcome.Absent or Outcome.Rejected { RowRevision: 0 };

    /// <summary>Whether the table has a leader; null when this node does not know the table.</summary>
    private bool? HasLeader(RequestContext request)
    {
        using var rows = request.ReadRows();
        return request.Node.Definitions.Find(rows, table, rows.Position.Revision) is { } found
            ? found.Definition.Leaderless is null
            : null;
    }
}
