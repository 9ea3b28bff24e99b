using System.Net;

namespace RaftCluster.Client;

internal enum Verdict
{
    /// <summary>The response is the call's result.</summary>
    Done,

    /// <summary>Sending the request again is safe and may help.</summary>
    Retry,

    /// <summary>The call failed permanently. For a write, the outcome is known.</summary>
    Fail,

    /// <summary>The write's outcome is unknown, and it must not be sent again.</summary>
    Unknown,
}

/// <summary>What a call does between a failed attempt and its retry.</summary>
internal enum RetryStep
{
    Resend,
    Pause,
    SwitchNode,
    SwitchNodeAndPause,
}

/// <summary>
/// Decides from an attempt's result whether to return, retry or fail. It does no I/O; <see cref="Dispatcher"/> acts on
/// the decision.
/// </summary>
/// <remarks>
/// A response's <c>Problem</c> is the error that a node has sent, or null. Its <c>Failure</c> is the same but never
/// null: without such an error, as from a proxy, it has only the status.
/// </remarks>
internal static class RetryPolicy
{
    /// <summary>
    /// The error code of a stale fence. Its status is 412, but it is not a failed precondition on a row.
    /// </summary>
    internal const string FencedCode = "fenced";

    internal const string HeldCode = "held";

    internal const string UniqueCode = "unique-violation";

    /// <summary>The error code of a device's upload that neither repeats nor follows its last one.</summary>
    private const string OutOfStepCode = "out-of-step";

    internal const string DiskFullCode = "disk-full";

    /// <summary>
    /// Decides what follows an attempt. <c>NotSent</c> never reached a node, whereas <c>Lost</c> may have, and got no
    /// response. A <c>RepeatableWrite</c> is applied once even if it is sent twice, and a plain <c>Write</c> may be
    /// applied twice.
    /// </summary>
    internal static Verdict Decide(CallKind kind, Attempt attempt) =>
        (attempt, kind) switch
        {
            (Attempt.NotSent, _) => Verdict.Retry,
            (Attempt.Lost, CallKind.Write) => Verdict.Unknown,
            (Attempt.Lost, _) => Verdict.Retry,
            (Attempt.Responded response, _) when IsResult(response) => Verdict.Done,
            (Attempt.Responded response, CallKind.Read) => AfterRead(response),
            // A table without a leader had too few replicas for the write in time, or has rejected a retry as unsafe.
            // Such a table stores no outcomes, so a further retry could not find out whether the write was applied.
            (Attempt.Responded { Problem.Code: "copies-timeout" }, _) => Verdict.Unknown,
            // A site has taken over by force, and can't know what became of an attempt at the lost one.
            (Attempt.Responded { Problem: { Outcome: Outcome.Unknown, Field: "Idempotency-Repeat" } }, _) =>
                Verdict.Unknown,
            // The row belongs to another site (its home), which has applied the write. A retry with the same key keeps
            // waiting until the write has replicated to this site.
            (Attempt.Responded { Problem: { Outcome: Outcome.Applied, Retryable: true } }, CallKind.RepeatableWrite) =>
                Verdict.Retry,
            // The members are unchanged. The outcome may be unknown because a removal has begun to move partitions.
            (Attempt.Responded { Problem: { Code: "change-in-progress", Retryable: true } }, _) => Verdict.Retry,
            (Attempt.Responded response, CallKind.Write) => AfterWrite(response),
            // Where a plain write's outcome stays unknown, a retry with the idempotency key finds it out.
            (Attempt.Responded response, CallKind.RepeatableWrite) => AfterWrite(response) switch
            {
                Verdict.Unknown => Verdict.Retry,
                var verdict => verdict,
            },
            _ => throw new ArgumentOutOfRangeException(nameof(attempt), attempt, null),
        };

    internal static RetryStep StepAfter(Attempt attempt, bool hasTriedEveryEndpoint) =>
        attempt switch
        {
            // The client itself has ended a wait for a lock, to send it with a renewed access token. A node keeps a
            // waiter's position for only a second after its request has ended.
            Attempt.Lost { HasOldToken: true } => RetryStep.Resend,
            _ when IsRateLimited(attempt) => RetryStep.Pause,
            Attempt.Responded => RetryStep.SwitchNodeAndPause,
            // Without a response, another node may well be healthy.
            _ => hasTriedEveryEndpoint ? RetryStep.SwitchNodeAndPause : RetryStep.SwitchNode,
        };

    /// <summary>Whether the failure is caused by the cluster's state rather than by the request.</summary>
    internal static bool IsUnavailable(HttpStatusCode status) =>
        status
            is HttpStatusCode.TooManyRequests
                or HttpStatusCode.BadGateway
                or HttpStatusCode.ServiceUnavailable
                or HttpStatusCode.GatewayTimeout;

    /// <summary>
    /// Whether the caller has reached a limit. The node is healthy, so the client waits and stays with it.
    /// </summary>
    internal static bool IsRateLimited(Attempt attempt) =>
        attempt is Attempt.Responded { Problem.Code: "rate-limited" };

    /// <summary>Whether the attempt may have applied the write, or may still do so.</summary>
    internal static bool MayHaveApplied(CallKind kind, Attempt attempt) =>
        kind is not CallKind.Read
        && attempt switch
        {
            Attempt.Lost => true,
            Attempt.Responded response => !IsResult(response) && AfterWrite(response) is Verdict.Unknown,
            _ => false,
        };

    /// <summary>
    /// Whether the response to a retry also settles the outcome of earlier attempts. It does if the node has looked up
    /// the idempotency key, because it would then have returned the stored response of an attempt that was applied.
    /// </summary>
    /// <remarks>
    /// Two kinds of rejection settle nothing. A node rejects a malformed request, or one for a missing table, before it
    /// looks at the key. And a table without a leader stores no keys, so a retry may conflict with its first attempt.
    /// </remarks>
    internal static bool Settles(Call call, Attempt.Responded response)
    {
        var problem = response.Problem;
        if (response.Headers.Replayed || problem?.Outcome is Outcome.Applied)
        {
            return true;
        }

        if (problem?.Outcome is Outcome.Unknown)
        {
            return false;
        }

        return response.Status switch
        {
            // The first attempt itself may have made the context (Raft-Resolve) stale.
            HttpStatusCode.PreconditionFailed => problem?.Field is not "Raft-Resolve",

            // The state machine returns these codes only after it has checked the key.
            HttpStatusCode.Conflict => problem?.Code
                is "conflict"
                    or "lease-full"
                    or HeldCode
                    or OutOfStepCode
                    or UniqueCode,
            HttpStatusCode.NotFound when problem?.Code is "absent" or "lease-absent" => true,

            // An earlier attempt may have written the table before another client dropped it. Only if this call is
            // itself a drop does that make no difference: the table is gone either way.
            HttpStatusCode.NotFound when problem?.Code is "table-absent" => IsTableDrop(call),
            var status => (int)status is >= 200 and < 300,
        };
    }

    private static bool IsTableDrop(Call call) =>
        call.Method == HttpMethod.Delete && call.Target.Split('/') is [_, _, "tables", _];

    /// <summary>Whether the caller gets the response as a result, and not as an exception.</summary>
    private static bool IsResult(Attempt.Responded response) =>
        (int)response.Status is >= 200 and < 300
        || response.Status is HttpStatusCode.NotModified
        // A missing row is a valid result. An unknown path is an error.
        || (response.Status is HttpStatusCode.NotFound && response.Problem?.Code is not "no-such-resource")
        // A failed condition on a row is a valid result too, but a stale fence is an error.
        || (response.Status is HttpStatusCode.PreconditionFailed && response.Problem?.Code is not FencedCode);

    private static Verdict AfterRead(Attempt.Responded response) =>
        response.Failure.Retryable
        || IsUnavailable(response.Status)
        || response.Status is HttpStatusCode.InternalServerError
            ? Verdict.Retry
            : Verdict.Fail;

    private static Verdict AfterWrite(Attempt.Responded response) =>
        response.Failure.Outcome switch
        {
            Outcome.Unknown => Verdict.Unknown,
            // The write is applied, although the response is an error. It must not be sent again.
            Outcome.Applied => Verdict.Fail,
            // The caller of a lock chooses its own wait, so don't retry "held". A full disk may clear, but not within a
            // call's timeout.
            Outcome.NotApplied => response.Failure is { Retryable: true, Code: not (HeldCode or DiskFullCode) }
                ? Verdict.Retry
                : Verdict.Fail,
            // The response states no outcome. A 4xx certainly did not apply the write, but a 5xx may have.
            _ when response.Status is HttpStatusCode.TooManyRequests => Verdict.Retry,
            _ when (int)response.Status < 500 => Verdict.Fail,
            _ => Verdict.Unknown,
        };
}
