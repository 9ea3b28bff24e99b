using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Api;

/// <summary>
/// Runs a request that only the leader can serve and that is not a write of rows: locally if this node leads, and
/// otherwise by forwarding it.
/// </summary>
internal static class LeaderPath
{
    /// <summary>Runs the request and responds.</summary>
    /// <param name="decide">
    /// Computes the result on a node that believes it leads. It returns null to be tried again, as when the node turns
    /// out not to. If the request may change something, null and an error make its outcome unknown: an attempt that
    /// has changed nothing returns <see cref="Result.Declined"/> instead.
    /// </param>
    /// <param name="isIdempotent">Whether it may be forwarded again when its outcome is unknown.</param>
    /// <param name="isRenewal">Whether it renews leases, and so must not wait for a slow entry.</param>
    /// <param name="readsLeases">Whether it reports which leases are alive.</param>
    public static async ValueTask RunAsync(
        RequestContext request,
        Func<RequestContext, CancellationToken, ValueTask<Result?>> decide,
        ReadOnlyMemory<byte> body = default,
        bool isIdempotent = true,
        bool isRenewal = false,
        bool readsLeases = false
    )
    {
        request.AllowRetries(isIdempotent ? RetrySafety.Idempotent : RetrySafety.OwnKey);
        using var deadline = request.StartDeadline();
        for (var tries = 0; ; tries++)
        {
            if ((isRenewal || readsLeases) && ReadAdmission.CheckExpiry(request.Node) is { } overdue)
            {
                await request.RejectAsync(isRenewal ? LeaseRequests.RenewalBlocked : overdue);
                return;
            }

            var leads = request.Node.Consensus.Leadership.Role == Role.Leader;
            var isReady = leads && (!isRenewal || await request.Node.Leases.RenewsAsync(deadline.Token));
            var result = isReady
                ? await LeaderChecks.RejectAsync(request, deadline, isRenewal)
                    ?? EarlierEffects.OfAttempt(request, await decide(request, deadline.Token))
                : null;
            // A request is forwarded only once: NotLeader makes the node that forwarded it look for the leader again.
            // TryAsync returns null if it got no response from a leader, and then this loop tries again. At the
            // deadline it returns a rejection.
            result ??= request.Options.IsForwarded
                ? new Result.NotLeader()
                : await Forwarding.TryAsync(request, body, deadline, tries, isRejectedHere: leads);
            if (result is not null)
            {
                await request.RespondAsync(result);
                return;
            }
        }
    }
}
