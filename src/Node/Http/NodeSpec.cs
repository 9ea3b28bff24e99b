using RaftCluster.Node.Diagnosis;
using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.ResponseHeaders;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http;

/// <summary>Describes a node's report, log, health and metrics.</summary>
internal static class NodeSpec
{
    private static readonly Parameter _verbose = InQuery("verbose", Bool, "A line for each check.") with { MayBeEmpty = true };

    public static readonly Schema Latency = Named("Latency", ObjectOf(
        Required("count", Amount, "How often it was done since the node's start."),
        Required("p50Ms", Number),
        Required("p99Ms", Number),
        Required("maxMs", Number))
        .Described("How long something took lately, of the last 1,024 times, in milliseconds."));

    private static readonly Schema _node = Named("Node", ObjectOf(
        Optional("copies", ObjectOf(
            Required("incomplete", Int),
            Required("compareEveryMs", Number),
            Required("peers", ArrayOf(ObjectOf(Required("node", Text), Required("hints", Int), Required("comparedAgoMs", Number)))))
            .Described("The copy of the tables without a leader, if there are any.")),
        Required("node", Text),
        Required("version", Text),
        Required("protocol", Int, "The protocol between nodes."),
        Required("runtime", Text),
        Required("system", Text),
        Required("processors", Int),
        Required("startedAt", Timestamp),
        Required("now", Timestamp, "The time on its clock."),
        Required("clockSource", Text.OrNull(), "Where Linux takes its time from."),
        Required("sync", Latency.OrNull(), "How long the log's syncs took. Each write waits for one."),
        Required("peers", ArrayOf(ObjectOf(
            Required("id", Text),
            Required("roundTrip", Latency.OrNull(), "How long it took to answer heartbeats; null when this node sent it none.")))),
        Required("history", ObjectOf(Required("oldestRevision", Long), Required("revision", Long), Optional("oldestAt", Timestamp))),
        Required("certificate", ObjectOf(Required("subject", Text), Required("notBefore", Timestamp), Required("notAfter", Timestamp)).OrNull()
            .Described("The certificate that it shows; null without TLS.")),
        Required("electionTimeoutMs", Number),
        Required("heartbeatIntervalMs", Number),
        Required("maxClockSkewMs", Number),
        Required("keepHistoryMs", Long.OrNull()),
        Required("keepRevisions", Long.OrNull()),
        Required("options", MapOf(Text), "The options that were stated at its start; values of secrets are (hidden)."))
        .Described("A node's report of itself, for troubleshooting."));

    public static EndpointSpec Get() => new("getNode", "This node's versions, measurements, and settings without secrets.")
    {
        Parameters = RequestHeaders.OfNode,
        Responses = [new(200, "The node's report.", Body.Json(_node))],
    };

    public static EndpointSpec GetLog() => new("getNodeLog", "The newest lines of this node's log.")
    {
        Parameters = [InQuery("lines", Int.Between(1, LogRing.Kept).Default(LogRing.Kept), "How many at most."), .. RequestHeaders.OfNode],
        Responses = [new(200, "The lines.", Body.Of(Text, "text/plain"))],
    };

    public static EndpointSpec GetLive() => new("getLivez", "Whether the process works.")
    {
        Parameters = [_verbose],
        Responses = [new(200, "It does.", Body.Of(Text, "text/plain"))],
    };

    public static EndpointSpec GetReady() => new("getReadyz", "Whether the node can serve.")
    {
        Parameters = [_verbose],
        Responses =
        [
            new(200, "It can.", Body.Of(Text, "text/plain")),
            new(503, "It can't: a line for each check that fails.", Body.Of(Text, "text/plain"), RetryAfter),
        ],
    };

    public static EndpointSpec GetMetrics() => new("getMetrics", "This node's metrics, for a Prometheus server.")
    {
        Description =
            "Answered whatever the state of the cluster is. As OpenMetrics, with "
            + "exemplars, when the request accepts application/openmetrics-text.",
        Parameters = RequestHeaders.OfNode,
        Responses = [new(200, "The metrics, as docs/metrics.md lists them.", Body.Of(Text, "text/plain", "application/openmetrics-text"))],
    };
}
