using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Settles a session token that was ahead of this node when its request arrived (see
/// <see cref="CallerOptions.IsSessionUndecided"/>). Either the node lags, or the cluster has lost that revision.
/// </summary>
internal static class SessionCheck
{
    /// <summary>Catches up with the leader if the token needs that, and checks it.</summary>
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

    /// <summary>The error for a token of another history.</summary>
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
                Outcome = request.MayBeApplied ? ProblemOutcome.Unknown : ProblemOutcome.NotApplied,
                Retryable = true,
            };
}
