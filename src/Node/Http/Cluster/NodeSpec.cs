using RaftCluster.Node.Http.OpenApi;
using RaftCluster.Node.Operations.Diagnosis;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes the endpoints of a node's report, log, health and metrics, for the OpenAPI document.</summary>
internal static class NodeSpec
{
    // MayBeEmpty allows the parameter without a value, as in /readyz?verbose.
    private static readonly Parameter _verbose = InQuery(
        "verbose",
        Bool,
        "Returns one line for each health check."
    ) with
    {
        MayBeEmpty = true,
    };

    private static readonly Parameter _exclude = InQuery(
        "exclude",
        ArrayOf(Text),
        "A health check to ignore; may be repeated. An unknown name excludes nothing."
    );

    public static EndpointSpec Get() =>
        new("getNode", "This node's versions, measurements, and settings without secrets.")
        {
            Parameters = RequestHeaders.OfNode,
            Responses = [new(200, "The node's report.", Body.Json(ResponseJson.Default.NodeBody))],
        };

    public static EndpointSpec GetLog() =>
        new("getNodeLog", "The newest lines of this node's log.")
        {
            Parameters =
            [
                InQuery(
                    "lines",
                    Int.Between(1, LogRing.Capacity).Default(LogRing.Capacity),
                    "The maximum number of lines."
                ),
                .. RequestHeaders.OfNode,
            ],
            Responses = [new(200, "The log lines.", Body.Of(Text, "text/plain"))],
        };

    public static EndpointSpec GetLive() =>
        new("getLivez", "Liveness check: whether the process is alive.")
        {
            Parameters = [_exclude, _verbose],
            Responses = [new(200, "The process is alive.", Body.Of(Text, "text/plain"))],
        };

    public static EndpointSpec GetReady() =>
        new("getReadyz", "Readiness check: whether the node can serve requests.")
        {
            Parameters =
            [
                _exclude,
                _verbose,
                InQuery(
                    "max-staleness",
                    Period,
                    "How far the node may lag behind a known leader and still be "
                        + "ready. The default for a read replica is 5s."
                ),
                InQuery("strict", Bool, "Applies max-staleness even while the node can't reach a leader.") with
                {
                    MayBeEmpty = true,
                },
                InQuery("leaderless", Bool, "Checks whether the node can serve leaderless tables.") with
                {
                    MayBeEmpty = true,
                },
                InQuery(
                    "speed",
                    Bool,
                    "Also checks that the node's disk is not much slower than those of a majority of the nodes."
                ) with
                {
                    MayBeEmpty = true,
                },
                InQuery(
                    "sites",
                    Bool,
                    "Also checks that this site is not a standby, and does not lag far behind another site."
                ) with
                {
                    MayBeEmpty = true,
                },
                InQuery(
                    "redundant",
                    Bool,
                    "Also checks that all voters and replicas are complete, so that any one node may be stopped."
                ) with
                {
                    MayBeEmpty = true,
                },
            ],
            Responses =
            [
                new(200, "The node is ready.", Body.Of(Text, "text/plain")),
                new(
                    503,
                    "The node is not ready. Each failed check has a line.",
                    Body.Of(Text, "text/plain"),
                    RetryAfter
                ),
            ],
        };

    public static EndpointSpec GetMetrics() =>
        new("getMetrics", "This node's metrics, for a Prometheus server.")
        {
            Description =
                "Served in any state of the cluster. The format is OpenMetrics, with "
                + "exemplars, when the request accepts application/openmetrics-text.",
            Parameters = RequestHeaders.OfNode,
            Responses =
            [
                new(
                    200,
                    "The metrics, as docs/reference/metrics.md lists them.",
                    Body.Of(Text, "text/plain", "application/openmetrics-text")
                ),
            ],
        };
}
