using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// The series that etcd's published alerts and dashboard use, by etcd's names. <c>--etcd-metrics</c> adds them.
/// </summary>
internal static class EtcdSeries
{
    private static readonly List<SeriesDefinition> _all = [];
    private static readonly string[] _callLabels = ["grpc_type", "grpc_service", "grpc_method"];

    // etcd's own bucket bounds, in seconds, so that its alerts compute the same quantiles.
    private static readonly double[] _disk = Prometheus.Histogram.ExponentialBuckets(
        start: 0.001,
        factor: 2,
        count: 14
    );
    private static readonly double[] _trips = Prometheus.Histogram.ExponentialBuckets(
        start: 0.0001,
        factor: 2,
        count: 16
    );
    private static readonly double[] _callBuckets = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10];

    public static readonly SeriesDefinition Id = Gauge(
        "etcd_server_id",
        "Always 1. The label is the member's id.",
        "server_id"
    );
    public static readonly SeriesDefinition Version = Gauge(
        "etcd_server_version",
        "Always 1. The label is the version that is reported to etcd clients.",
        "server_version"
    );
    public static readonly SeriesDefinition HasLeader = Gauge(
        "etcd_server_has_leader",
        "1 when this node knows a leader."
    );
    public static readonly SeriesDefinition IsLeader = Gauge("etcd_server_is_leader", "1 when this node leads.");
    public static readonly SeriesDefinition IsLearner = Gauge(
        "etcd_server_is_learner",
        "1 when this node has no vote."
    );
    public static readonly SeriesDefinition LeaderChanges = Counter(
        "etcd_server_leader_changes_seen_total",
        "Number of leader changes seen."
    );
    public static readonly SeriesDefinition Committed = Gauge(
        "etcd_server_proposals_committed_total",
        "The commit index."
    );
    public static readonly SeriesDefinition Applied = Gauge(
        "etcd_server_proposals_applied_total",
        "The last applied index."
    );
    public static readonly SeriesDefinition Pending = Gauge(
        "etcd_server_proposals_pending",
        "Proposals that are waiting to be appended to the log."
    );
    public static readonly SeriesDefinition Failed = Counter(
        "etcd_server_proposals_failed_total",
        "Proposals that were rejected for overload, or whose outcome is unknown."
    );

    public static readonly SeriesDefinition Quota = Gauge(
        "etcd_server_quota_backend_bytes",
        "The size that the store can reach before the disk is low."
    );
    public static readonly SeriesDefinition Size = Gauge("etcd_mvcc_db_total_size_in_bytes", "The size of the store.");
    public static readonly SeriesDefinition SizeInUse = Gauge(
        "etcd_mvcc_db_total_size_in_use_in_bytes",
        "Equal to the size of the store, which needs no defragmentation."
    );
    public static readonly SeriesDefinition Keys = Gauge(
        "etcd_debugging_mvcc_keys_total",
        "Number of rows in the table kv."
    );
    public static readonly SeriesDefinition Watches = Gauge(
        "etcd_debugging_mvcc_watcher_total",
        "Watches on this node."
    );
    public static readonly SeriesDefinition Syncs = Histogram(
        "etcd_disk_wal_fsync_duration_seconds",
        "Duration of fsyncs of the Raft log (WAL).",
        _disk
    );
    public static readonly SeriesDefinition Commits = Histogram(
        "etcd_disk_backend_commit_duration_seconds",
        "How long the store took to apply an entry.",
        _disk
    );

    public static readonly SeriesDefinition RoundTrips = Histogram(
        "etcd_network_peer_round_trip_time_seconds",
        "How long a member took to respond to a heartbeat.",
        _trips,
        "To"
    );
    public static readonly SeriesDefinition PeerFailures = Counter(
        "etcd_network_peer_sent_failures_total",
        "Heartbeat intervals in which a member did not respond to this leader.",
        "To"
    );
    public static readonly SeriesDefinition PeerSent = Counter(
        "etcd_network_peer_sent_bytes_total",
        "Bytes sent to other nodes."
    );
    public static readonly SeriesDefinition PeerReceived = Counter(
        "etcd_network_peer_received_bytes_total",
        "Bytes received from other nodes."
    );
    public static readonly SeriesDefinition ClientSent = Counter(
        "etcd_network_client_grpc_sent_bytes_total",
        "Bytes of messages sent to gRPC clients."
    );
    public static readonly SeriesDefinition ClientReceived = Counter(
        "etcd_network_client_grpc_received_bytes_total",
        "Bytes of messages received from gRPC clients."
    );

    public static readonly SeriesDefinition Started = Counter(
        "grpc_server_started_total",
        "Number of gRPC calls started.",
        _callLabels
    );
    public static readonly SeriesDefinition Handled = Counter(
        "grpc_server_handled_total",
        "Number of gRPC calls completed.",
        [.. _callLabels, "grpc_code"]
    );
    public static readonly SeriesDefinition Handling = Histogram(
        "grpc_server_handling_seconds",
        "Duration of gRPC calls with a single response.",
        _callBuckets,
        _callLabels
    );

    public static readonly SeriesDefinition Memory = Gauge(
        "process_resident_memory_bytes",
        "Resident memory size in bytes."
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;

    private static SeriesDefinition Gauge(string name, string help, params string[] labels) =>
        Add(SeriesKind.Gauge, name, help, buckets: [], labels);

    private static SeriesDefinition Counter(string name, string help, params string[] labels) =>
        Add(SeriesKind.Counter, name, help, buckets: [], labels);

    private static SeriesDefinition Histogram(string name, string help, double[] buckets, params string[] labels) =>
        Add(SeriesKind.Histogram, name, help, buckets, labels);

    private static SeriesDefinition Add(SeriesKind kind, string name, string help, double[] buckets, string[] labels)
    {
        // Every series with labels may have as many label combinations as there are gRPC methods.
        var maxLabelSets = labels.Length == 0 ? 1 : EtcdCallSeries.Methods;
        _all.Add(new SeriesDefinition(kind, name, help, labels, maxLabelSets, buckets));
        return _all[^1];
    }
}
