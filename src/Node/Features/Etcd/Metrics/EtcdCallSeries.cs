using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>The metrics of etcd's API that every node has. <see cref="EtcdSeries"/> has optional ones.</summary>
internal static class EtcdCallSeries
{
    /// <summary>An upper bound on the number of gRPC methods.</summary>
    public const int Methods = 64;

    private static readonly SeriesList _all = [];

    public static readonly SeriesDefinition Requests = _all.Counter(
        "raftcluster_etcd_requests_total",
        "Completed etcd calls, by method and gRPC status code; Canceled if the client disconnected first.",
        // This allows for four status codes per method, on average.
        maxLabelSets: 4 * Methods,
        "method",
        "code"
    );

    public static readonly SeriesDefinition Limited = _all.Counter(
        "raftcluster_etcd_limited_requests_total",
        "The etcd calls that got ResourceExhausted because their caller had reached its own limit."
    );

    public static readonly SeriesDefinition Duration = _all.Histogram(
        "raftcluster_etcd_request_duration_seconds",
        "Duration of etcd calls, excluding streams.",
        Series.RequestBuckets,
        maxLabelSets: Methods,
        "method"
    );

    public static readonly SeriesDefinition Streams = _all.Gauge(
        "raftcluster_etcd_streams",
        "Open streams of etcd clients, by method.",
        maxLabelSets: Methods,
        "method"
    );

    public static readonly SeriesDefinition Watches = _all.Gauge(
        "raftcluster_etcd_watches",
        "Open watches of etcd clients. One stream can carry many watches."
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
