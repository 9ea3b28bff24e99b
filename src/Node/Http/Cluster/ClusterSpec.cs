using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes <c>/v1/cluster</c> for the OpenAPI document.</summary>
internal static class ClusterSpec
{
    public static EndpointSpec Get() =>
        new("getCluster", "How this node sees the cluster.")
        {
            Parameters = RequestHeaders.OfNode,
            Responses = [new(200, "This node's current view.", Body.Json(ResponseJson.Default.ClusterBody))],
        };

    public static EndpointSpec Survey() =>
        new("getClusterNodes", "Every member's own view of the cluster, collected by this node.")
        {
            Parameters =
            [
                Parameter.InQuery("reports", Bool, "Also returns each member's response to GET /v1/node."),
                .. RequestHeaders.OfNode,
            ],
            Responses =
            [
                new(
                    200,
                    $"Each member's status, or the reason why it did not respond within "
                        + $"{Api.MemberSurvey.TimeLimit.TotalSeconds} s.",
                    Body.Json(ResponseJson.Default.ClusterNodesBody)
                ),
            ],
        };

    public static EndpointSpec Transfer() =>
        new("transferLeadership", "Transfers leadership to another node.")
        {
            Description = "Any node accepts this request.",
            Parameters = RequestHeaders.OfNode,
            Body = NodeNameBody("to", "The new leader; by default, the node whose log is most up to date."),
            Responses =
            [
                new(200, "The node in the response is now the leader.", Body.Json(ResponseJson.Default.LeadershipBody)),
            ],
            Problems = [LeaderNotChanged, NoLeader],
        };

    public static EndpointSpec FailOver() =>
        new(
            "failOver",
            "Starts an election when there is no leader. With --failover manual, only this elects a new one."
        )
        {
            Parameters = RequestHeaders.OfNode,
            Body = NodeNameBody("to", "The candidate; the receiving node when none is named."),
            Responses =
            [
                new(200, "The node in the response is now the leader.", Body.Json(ResponseJson.Default.LeadershipBody)),
            ],
            Problems = [LeaderNotChanged, NoLeader],
        };

    public static EndpointSpec Drain() =>
        new(
            "drainNode",
            "Drains a node for maintenance: it transfers leadership, and starts no election until it is undrained."
        )
        {
            Description = "A drained node still votes and replicates, and stays drained across restarts.",
            Parameters = RequestHeaders.OfNode,
            Body = NodeNameBody("node", "The node to drain; by default, the node that receives the request."),
            Responses =
            [
                new(200, "The node is drained, and is not the leader.", Body.Json(ResponseJson.Default.DrainedBody)),
            ],
            Problems = [LeaderNotChanged, NoLeader],
        };

    public static EndpointSpec Undrain() =>
        new("undrainNode", "Lets a drained node lead again.")
        {
            Parameters = RequestHeaders.OfNode,
            Body = NodeNameBody("node", "The node to undrain; by default, the node that receives the request."),
            Responses = [new(200, "The node is no longer drained.", Body.Json(ResponseJson.Default.DrainedBody))],
            Problems = [LeaderNotChanged, NoLeader],
        };

    /// <summary>An optional JSON body whose only allowed member names a node.</summary>
    private static Body NodeNameBody(string member, string description) =>
        Body.Json(ObjectOf(Optional(member, Text.OrNull(), description)).Closed()) with
        {
            IsOptional = true,
        };
}
