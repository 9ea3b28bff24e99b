using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Decides whether a client's session token is valid, if it names a revision that this node did not have when the
/// request arrived (<see cref="CallerOptions.IsSessionUndecided"/>). Either the node only lags, or the cluster has lost
/// that revision, because it was started on an older copy of its disks.
/// </summary>
/// <remarks>
/// Example: the token names revision 100, and this node is at 90. The node first catches up with the leader (a read
/// barrier). If it then has the token's revision 100, the request goes on. Otherwise the token is rejected.
/// </remarks>
internal static class SessionCheck
{
    /// <summary>If the token is undecided, catches up with the leader and checks it.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public static ValueTask<Problem?> SettleAsync(RequestContext request, Deadline deadline) =>
        request.Options.IsSessionUndecided ? CatchUpAndSettleAsync(request, deadline) : default;

    /// <summary>Checks the token on a node that has passed a read barrier since the request arrived.</summary>
    /// <returns>The error; null if the request may go on.</returns>
    public static Problem? Settle(RequestContext request)
    {
        var options = request.Options;
        if (!options.IsSessionUndecided)
        {
            return null;
        }

        options.IsSessionUndecided = false;
        return request.Node.SessionHistory.Check(options.Session.Position, isCaughtUp: true) is { } error
            ? Rejection(HeaderNames.Session, error, options.Session)
            : null;
    }

    /// <summary>
    /// The error for a token that is not from this cluster's history. <c>RestartsSession</c> makes the response carry a
    /// token that replaces the client's, even though its revision may be lower.
    /// </summary>
    public static Problem Rejection(string field, string error, SessionToken token) =>
        Problem.Malformed(field, $"{field} {error}; start a new session") with
        {
            RestartsSession = token.Timeline != 0,
        };

    private static async ValueTask<Problem?> CatchUpAndSettleAsync(RequestContext request, Deadline deadline) =>
        await request.Node.Gate.ConfirmAsync(deadline.Token) == ReadGateResult.Open
            ? Settle(request)
            : new Problem(ProblemCode.NotCaughtUp, "this node did not catch up with the session in time")
            {
                Retryable = true,
            };

    /// <summary>
    /// Rejects a request that names a revision, a lease or the like, if its session's last response came from another
    /// site. Such a value is probably from that site too, and would mean something else here.
    /// </summary>
    /// <param name="what">What the request names, for the error.</param>
    /// <returns>The error; null if the session's last response came from this site.</returns>
    public static Problem? RejectIfJustArrived(RequestContext request, string what) =>
        request.Options.OtherSites is { Arrival: not null }
            ? Problem.Malformed(
                HeaderNames.Session,
                $"{HeaderNames.Session} is from another site, and {what} is valid at one site only; nothing was done"
            )
            : null;
}
