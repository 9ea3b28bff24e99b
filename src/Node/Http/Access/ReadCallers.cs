using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Access;

/// <summary>
/// <c>GET /v1/node/callers</c>: the callers that caused the most load on this node in the last minute, the busiest
/// first. It reads only local counters, so it works in any state of the cluster.
/// </summary>
internal static class ReadCallers
{
    public static ValueTask RespondAsync(Call call)
    {
        if (call.Query.RejectUnknown() is { } problem)
        {
            return call.RejectAsync(problem);
        }

        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        CacheHeaders.ForbidStoring(call.Response);
        var items = call
            .Api.Accounts.Busiest()
            .Select(static caller => new CallerUsageBody(
                caller.Name,
                caller.Usage.Requests,
                caller.Usage.WriteBytes,
                caller.Usage.ReadBytes,
                caller.Open,
                caller.Usage.Rejected
            ));
        return call.EndJsonAsync(new CallerListBody([.. items]), ResponseJson.Default.CallerListBody);
    }
}

internal sealed record CallerListBody(CallerUsageBody[] Items);

[Described(Name = "CallerUsage")]
internal sealed record CallerUsageBody(
    [Described("The token's name, or ISSUER:SUBJECT.")] string Name,
    [Described("Requests and operations that were admitted in the last minute.", Minimum = 0)] long Requests,
    [Described("Bytes that the caller sent in the last minute.", Minimum = 0)] long WriteBytes,
    [Described("Bytes of rows that were read for the caller in the last minute.", Minimum = 0)] long ReadBytes,
    [Described("The number of requests and streams that the caller has open now.", Minimum = 0)] long Open,
    [Described("Requests that a limit rejected in the last minute.", Minimum = 0)] long Refused
);
