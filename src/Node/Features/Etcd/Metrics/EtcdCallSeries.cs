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
        "Calls of etcd's clients that ended, by method and gRPC's status code; Canceled when the client left before.",
        4 * Methods,
        "method",
        "code"
    );

    public static readonly SeriesDefinition Duration = _all.Histogram(
        "raftcluster_etcd_request_duration_seconds",
        "How long a call of an etcd client took to complete. "
            + "Streams, which last as long as their clients like, are not in it.",
        Series.RequestBuckets,
        Methods,
        "method"
    );

    public static readonly SeriesDefinition Streams = _all.Gauge(
        "raftcluster_etcd_streams",
        "Streams of etcd's clients that are open, by method.",
        Methods,
        "method"
    );

    public static readonly SeriesDefinition Watches = _all.Gauge(
        "raftcluster_etcd_watches",
        "Watches of etcd's clients. Each stream may have many."
    );

    /// <summary>All of them, in the order of this file.</summary>
    public static IReadOnlyList<SeriesDefinition> All => _all;
}
