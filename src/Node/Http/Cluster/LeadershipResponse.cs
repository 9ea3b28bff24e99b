using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace RaftCluster.Node.Http;

/// <summary>Writes the response to a transfer, a failover or a drain.</summary>
internal static class LeadershipResponse
{
    public static ValueTask WriteResponseAsync(Call call, Result.LeaderReported led)
    {
        call.SetHeaders(StatusCodes.Status200OK, call.Api.Store.Applied.Revision);
        call.Response.ContentType = "application/json";
        CacheHeaders.ForbidStoring(call.Response);
        var leader = LeaderBody.Of(led.Leader);

        // Only a request about draining sets IsDrained, and gets the longer body.
        return call.EndAsync(
            led.IsDrained is { } isDrained
                ? JsonSerializer.SerializeToUtf8Bytes(
                    new(call.Api.Options.Node, isDrained, leader, led.Term),
                    ResponseJson.Default.DrainedBody
                )
                : JsonSerializer.SerializeToUtf8Bytes(new(leader, led.Term), ResponseJson.Default.LeadershipBody)
        );
    }
}

[Described(Name = "Leadership")]
internal sealed record LeadershipBody([property: JsonIgnore(Condition = Never)] LeaderBody? Leader, long Term);

[Described(Name = "Drained")]
internal sealed record DrainedBody(
    string Node,
    bool Drained,
    [property: JsonIgnore(Condition = Never)] LeaderBody? Leader,
    long Term
);

[Described(Name = "Leader")]
internal sealed record LeaderBody(string Id, [Described(IsUrl = true)] string Url)
{
    public static LeaderBody? Of(Member? leader) =>
        leader is null ? null : new(leader.Id, Addresses.Format(leader.Url));
}
