namespace RaftCluster.Node.Api;

/// <summary>
/// Keeps the outcome "not applied" true. An error describes only the last step of the last attempt. Handlers record
/// what came before in the <see cref="RequestContext"/>, and every error passes here on its way to the client, whether
/// this node has made it or relays it.
/// </summary>
internal static class EarlierEffects
{
    /// <summary>Whether an error with this code must not say "not applied".</summary>
    /// <param name="code">Null for a code that this release does not know.</param>
    public static bool Outlast(RequestContext request, ProblemCode? code)
    {
        // These report that nothing is left of any attempt: the owner neither holds the lock nor waits for it, or the
        // object is gone.
        var coversAllAttempts =
            request.IsIdempotent && code is ProblemCode.Held or ProblemCode.LeaseAbsent or ProblemCode.Absent;
        return request.MayBeApplied && !coversAllAttempts;
    }

    public static Problem Include(RequestContext request, Problem problem) =>
        problem.Outcome == ProblemOutcome.NotApplied && Outlast(request, problem.Code)
            ? problem with
            {
                Outcome = ProblemOutcome.Unknown,
                Detail = Describe(problem.Detail),
            }
            : problem;

    /// <summary>
    /// Takes the result of a handler's attempt on the leader. One that has failed may have changed something, in the
    /// log or in memory, unless the handler says otherwise with <see cref="Result.Declined"/>.
    /// </summary>
    /// <returns>The result to respond with; null if the request is to be tried again.</returns>
    public static Result? OfAttempt(RequestContext request, Result? result)
    {
        if (result is null or Result.Rejected && request.MayChange)
        {
            request.RecordPossibleEffect();
        }

        return result switch
        {
            Result.Declined(null) => null,
            Result.Declined({ } problem) => new Result.Rejected(problem),
            _ => result,
        };
    }

    /// <summary>Turns a failure into <see cref="Result.Declined"/>, for an attempt that has changed nothing.</summary>
    public static Result None(Result? result) =>
        result switch
        {
            null => new Result.Declined(),
            Result.Rejected(var problem) => new Result.Declined(problem),
            _ => result,
        };

    public static string Describe(string lastError) =>
        $"an earlier step or attempt of this request may have taken effect. The last one failed: {lastError}";
}
