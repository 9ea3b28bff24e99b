using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>What the leader checks before it serves a request.</summary>
internal static class LeaderChecks
{
    /// <summary>
    /// Rejects a revoked caller, a session token for a revision that the cluster has lost, and a forwarded request
    /// whose deadline or term has passed.
    /// </summary>
    /// <returns>The response; null if the request may go on.</returns>
    public static async ValueTask<Result?> RejectAsync(
        RequestContext request,
        Deadline deadline,
        bool isRenewal = false
    )
    {
        // The token may come from a follower that has applied a slow entry sooner than this node.
        if (isRenewal && request.Node.SessionHistory.IsInCurrentTimeline(request.Options.Session.Position))
        {
            request.Options.IsSessionUndecided = false;
        }

        // A leader that renews leases has the current tokens, even if it has yet to apply other entries.
        var isAuthorized = isRenewal && request.Node.Store.AccessIndex <= request.AuthorizedAt.Index;
        var problem =
            (isAuthorized ? null : await Reauthorization.CheckAsync(request, deadline))
            ?? await SessionCheck.SettleAsync(request, deadline);
        if (problem is not null)
        {
            return new Result.Rejected(problem);
        }

        var consensus = request.Node.Consensus;
        return request.Origin?.Allows(consensus.LedTerm, consensus.Clock) == false ? new Result.NotLeader() : null;
    }

    /// <summary>
    /// Must precede a write that takes effect outside this cluster's log. It commits an empty step, because a
    /// forwarding node that finds nothing in the log sends the write again.
    /// </summary>
    /// <returns>Whether the write may go on.</returns>
    public static async ValueTask<bool> TryBypassLogAsync(RequestContext request)
    {
        if (request.Origin is not { Attempt: not 0 } origin)
        {
            return true;
        }

        using var deadline = Deadline.Start(request.Options.Wait, request.Node);
        var step = origin.AsStep() with { Expires = origin.Expires };
        var empty = EntryCodec.EncodeTransaction(Transaction.Of());
        return await request.Node.Consensus.ProposeAsync(empty, Durability.Quorum, deadline.Token, origin: step)
            is Proposal.Done { Outcome: Outcome.Transacted };
    }
}
