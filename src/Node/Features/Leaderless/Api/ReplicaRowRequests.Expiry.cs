using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

// The class serves the requests for one row of a table without a leader. This part changes a row's TTL without writing
// its value. Nodes of older releases can't read such a change. So the first one in a cluster needs a leader, which
// raises the state version: the newest format that all members can read.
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
        var earlyResponse = problem is not null
            ? new Result.Rejected(problem)
            : await RaiseStateVersionAsync(request, deadline);
        if (earlyResponse is not null)
        {
            await request.RespondAsync(earlyResponse);
            return;
        }

        // The row's whole record is stored again, which counts against the caller's limits.
        var rows = request.Node.Get<LeaderlessNode>().Rows;
        options = WithAttemptAndMeter(request, table, key, retry, options) with { RewritesRecord = true };
        var outcome = await rows.MoveExpiryAsync(table, key, ttl, options, retry, deadline.Token);
        await request.RespondAsync(ResultOf(table, outcome, retry));
    }

    /// <summary>
    /// Raises the state version, if it is too low, by proposing an entry in the newer format that changes nothing. The
    /// leader accepts it only if no older node is a member.
    /// </summary>
    /// <returns>
    /// The response, if the request is rejected or the leader has served it; null if the caller should continue.
    /// </returns>
    private static async ValueTask<Result?> RaiseStateVersionAsync(RequestContext request, Deadline deadline)
    {
        if (Writable.At(request.Node.Consensus.StateVersion).MovedExpiry)
        {
            return null;
        }

        // Any transaction that only reads will do.
        var noOp = Transaction.Of(
            new Operation.Range(SystemTables.Tables, Start: default, End: default, Limit: 1, KeysOnly: true)
        );
        var entry = EntryCodec.EncodeTransactionWithFormat(EntryFormats.OfMovedExpiry, noOp);
        return await ProposalPath.RunAsync<Result?>(request, entry, removesMany: false, deadline, ConcludeRaise);
    }

    // Turns the outcome of the no-op into the response, or into null if the caller should continue. ProposalPath passes
    // either the proposal, which says how the no-op ended, or else a finished result: the request was rejected, or was
    // forwarded to the leader and served there.
    private static Result? ConcludeRaise(RequestContext request, Proposal? proposal, Result? result) =>
        proposal switch
        {
            // There is no proposal, so the result is the response.
            null => result,

            // The state version is raised.
            Proposal.Done => null,
            // An older node is still a member.
            Proposal.TooNew => new Result.Rejected(Rejections.OfProposal(proposal, isRetryable: true)!),
            _ => new Result.Rejected(
                new Problem(
                    ProblemCode.NoLeader,
                    "the first TTL renewal in a leaderless table needs a leader to raise the cluster's state version "
                        + $"to {EntryFormats.OfMovedExpiry}, and none responded; nothing was done"
                )
                {
                    Retryable = true,
                }
            ),
        };
}
