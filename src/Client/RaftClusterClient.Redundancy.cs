using System.Net;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <content>The part of the client that asks whether members may be stopped.</content>
public partial class RaftClusterClient
{
    /// <summary>Asks one node which members may be stopped now, without retries.</summary>
    /// <param name="endpoint">The node.</param>
    /// <param name="timeout">How long to wait. The node itself waits up to two seconds for the other members.</param>
    /// <param name="cancellation">Cancels the call.</param>
    public async Task<RedundancyInfo> GetRedundancyAsync(
        Uri endpoint,
        TimeSpan timeout,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        var call = new Call(HttpMethod.Get, "/v1/cluster/redundancy") { Timeout = timeout };
        var response = await _dispatcher.SendOnceAsync(call, endpoint, cancellation);
        return response.Status is HttpStatusCode.OK
            ? Requests.Body(
                response,
                RedundancyJson.Default.RedundancyInfo,
                expected: "a verdict on the cluster's redundancy"
            )
            : throw new RaftClusterException(response.Failure, endpoint);
    }
}

/// <summary>Whether the cluster can lose a member now: <c>GET /v1/cluster/redundancy</c>.</summary>
/// <param name="Redundant">Whether there is no problem, so that any one member may be stopped.</param>
/// <param name="Degraded">Whether something is missing, rather than set up with fewer than three copies.</param>
/// <param name="Problems">The most urgent first.</param>
/// <param name="Members">The answer for each member.</param>
public sealed record RedundancyInfo(
    bool Redundant,
    bool Degraded,
    IReadOnlyList<RedundancyIssue> Problems,
    IReadOnlyList<StoppableMember> Members
);

/// <summary>One reason why the cluster is not redundant, or why a member can't be stopped.</summary>
/// <param name="Code">Its kind, such as <c>repairing</c>. Later releases may add kinds.</param>
/// <param name="Detail">Its description for people.</param>
/// <param name="Node">The member that has the problem, if it is one.</param>
/// <param name="Table">The sharded table that has the problem, if it is one.</param>
public sealed record RedundancyIssue(string Code, string Detail, string? Node = null, string? Table = null);

/// <summary>Whether one member may be stopped now, even permanently.</summary>
/// <param name="Id">The member.</param>
/// <param name="CanStop">Whether it may.</param>
/// <param name="Reason">Why it may not; null if it may.</param>
/// <param name="Zone">Its zone; null if it has none, or that is not known.</param>
public sealed record StoppableMember(string Id, bool CanStop, RedundancyIssue? Reason = null, string? Zone = null);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    RespectRequiredConstructorParameters = true,
    RespectNullableAnnotations = true
)]
[JsonSerializable(typeof(RedundancyInfo))]
internal sealed partial class RedundancyJson : JsonSerializerContext;
