using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

// The class serves the requests for one row of a table without a leader. This part changes a row's TTL without writing
// its value.
internal static partial class ReplicaRowRequests
{
    /// <summary>
    /// Changes when a row expires: <paramref name="ttlMs"/> from now, never for 0, or after the table's default TTL for
    /// null.
    /// </summary>
    public static async ValueTask MoveExpiryAsync(
        RequestContext request,
        Table table,
        byte[] key,
        long? ttlMs,
        RetryInfo? retry,
        RowOptions options
    )
    {
        using var deadline = request.StartDeadline();
        var ttl = ttlMs ?? table.Definition.Leaderless!.TtlMs;
        var problem =
            RequestAccess.CheckKeys(request, TouchedKeys.Row(table.Name, key, writes: true))
            // An explicit 0 means "never". A 0 from the table means that it has no default.
            ?? (ttlMs is null && ttl == 0 ? ReplicaRejections.NoTtl(table) : null)
            // A context (Raft-Resolve) names versions to replace, and this request replaces none.
            ?? ReplicaRejections.RejectContext(request);
        if (problem is not null)
        {
            await request.RejectAsync(problem);
            return;
        }

        // The row's whole record is stored again, which counts against the caller's limits.
        var rows = request.Node.Get<LeaderlessNode>().Rows;
        options = WithAttemptAndMeter(request, table, key, retry, options) with { RewritesRecord = true };
        var outcome = await FloorWait.RunAsync(request, deadline) is { } why
            ? new RowOutcome.BelowFloor(why)
            : await rows.MoveExpiryAsync(table, key, ttl, options, retry, deadline.Token);
        await request.RespondAsync(ResultOf(table, outcome, retry));
    }
}
