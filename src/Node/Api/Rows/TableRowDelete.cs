using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The delete of a row outside <c>kv</c>. The log has no rows of a table without a leader, so a node that has yet to hear of such a table
/// must not propose this: the answer would be that there is no such row.
/// </summary>
internal sealed class TableRowDelete(string table, RowWrite delete) : Write
{
    /// <inheritdoc/>
    public override Plan Prepare(RequestContext request) => HasLeader(request) == false
        ? Plan.Refuse(TableChecks.NeedsLeader(table, "table") with { Retryable = true })
        : delete.Prepare(request);

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> Ahead(RequestContext request) => HasLeader(request) == true ? delete.Ahead(request) : default;

    /// <inheritdoc/>
    public override Result Conclude(RequestContext request, Outcome outcome) =>
        // A new leader may have applied the definition only just before this entry.
        outcome is Outcome.Absent && Prepare(request).Refusal is { } refusal ? new Result.Refused(refusal) : delete.Conclude(request, outcome);

    /// <summary>Null when this node knows no such table.</summary>
    private bool? HasLeader(RequestContext request)
    {
        using var rows = request.Node.Store.Read();
        return request.Node.Definitions.Find(rows, table, rows.Position.Revision) is { } found ? found.Definition.Leaderless is null : null;
    }
}
