using RaftCluster.Node.Api;
using RaftCluster.StateMachine.Leases;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes error responses (problems, RFC 9457) for the OpenAPI document: their body, their statuses, and the page
/// <c>/problems/{code}</c>.
/// </summary>
internal static class ProblemSpec
{
    private static readonly Schema _code = TypeSchema.OfMember(ResponseJson.Default.ProblemDetailsBody, "code");

    public static readonly Schema Details = TypeSchema.Of(ResponseJson.Default.ProblemDetailsBody);

    /// <summary>
    /// One response for each HTTP status. The document defines it once, and the endpoints refer to it.
    /// </summary>
    private static readonly Dictionary<int, Response> _byStatus = Enum.GetValues<ProblemCode>()
        .GroupBy(HttpCodes.StatusOf)
        .ToDictionary(
            codes => codes.Key,
            codes =>
                new Response(
                    codes.Key,
                    Explain(codes),
                    Body.Of(Details, "application/problem+json"),
                    HeadersOf(codes.Key)
                ).SharedAs($"Problem{codes.Key}")
        );

    /// <summary>Describes <c>GET /problems/{code}</c>, to which the <c>type</c> of a problem links.</summary>
    public static EndpointSpec Get() =>
        new("getProblemType", "Describes a problem code.")
        {
            Parameters = [InPath("code", _code, "A problem's code.")],
            Responses = [new(200, "The code's status and title.", Body.Json(ResponseJson.Default.ProblemTypeBody))],
            Problems = [NoSuchResource],
        };

    /// <summary>
    /// The error responses of an endpoint that can have these problems: one for each status, with a description that
    /// lists only these problems.
    /// </summary>
    public static IEnumerable<Response> Responses(IEnumerable<ProblemCode> problems) =>
        problems
            .Order()
            .GroupBy(HttpCodes.StatusOf)
            .Select(codes => _byStatus[codes.Key] with { Description = Explain(codes) });

    private static string Explain(IEnumerable<ProblemCode> codes) =>
        string.Join(
            "\n\n",
            codes.Select(code => $"{HttpCodes.Text(code).Code}: {HttpCodes.Text(code).Title}. {Remark(code)}".TrimEnd())
        );

    /// <summary>What the description adds to a code's title; null for nothing.</summary>
    private static string? Remark(ProblemCode code) =>
        code switch
        {
            Malformed => "field names the part that is wrong.",
            Unauthenticated => "The request has no token, or an invalid one.",
            Forbidden => "The detail says which token it is, and what the request needs.",
            RateLimited => "The field limit names the limit, and Retry-After says when to send the request again.",
            Compacted => "oldestRevision is the oldest revision that can still be read.",
            Fenced => "The write named that lock, or the lock guards its keys.",
            TooLarge => "A value may have 1 MiB by default.",
            LeaseAbsent => "A lease that is being revoked or is expiring counts as absent.",
            LeaseFull => $"The limit is {LeaseRecord.MaximumRows:N0}.",
            Held => "holder, fence and since describe the current grant.",
            Conflict => "The detail says why: for example, there is no number to add to, or no object to merge into.",
            TableConflict => "The detail says why, and names the column if one is the cause.",
            LeaderNotChanged => "The outcome is unknown when the named node did not respond.",
            ChangeInProgress or LearnerBehind => "The request may be sent again.",
            CommitTimeout or CopiesTimeout => "The outcome is unknown: the write may be applied now, later, or never.",
            DurabilityTimeout => "The write is applied.",
            DiskFull => "Reads, deletes and POST /v1/compact still work, and writes resume once there is free space.",
            _ => null,
        };

    /// <summary>
    /// The headers of an error response. <c>Replayed</c> is there for the rejections that are stored under an
    /// idempotency key, and so can be returned again to a retry.
    /// </summary>
    private static Header[] HeadersOf(int status) =>
        status switch
        {
            StatusCodes.Status401Unauthorized => [new("WWW-Authenticate", Text, "Bearer")],
            StatusCodes.Status404NotFound or StatusCodes.Status409Conflict => [Replayed],
            StatusCodes.Status405MethodNotAllowed => [Allow],
            StatusCodes.Status412PreconditionFailed => [ETag, Replayed],
            StatusCodes.Status429TooManyRequests or StatusCodes.Status503ServiceUnavailable => [RetryAfter],
            StatusCodes.Status507InsufficientStorage => [RetryAfter, Replayed],
            _ => [],
        };
}
