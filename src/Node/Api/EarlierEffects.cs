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

    public static string Describe(string lastError) =>
        $"an earlier step or attempt of this request may have taken effect. The last one failed: {lastError}";
}
