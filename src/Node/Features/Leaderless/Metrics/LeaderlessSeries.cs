using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Leaderless;

internal static class LeaderlessSeries
{
    private static readonly SeriesList _all = [];

    public static readonly SeriesDefinition Tables = _all.Gauge("raftcluster_leaderless_tables", "Leaderless tables.");
    public static readonly SeriesDefinition LeaderlessIncomplete = _all.Gauge(
        "raftcluster_leaderless_incomplete_tables",
        "Leaderless tables whose local replica lacks rows that it acknowledged. Such a replica serves no reads while "
            + "the others refill it."
    );
    public static readonly SeriesDefinition LeaderlessWaiting = _all.Gauge(
        "raftcluster_leaderless_waiting_rows",
        "Hints: rows that the node has yet to deliver to a replica that did not respond.",
        Series.Members,
        "peer"
    );
    public static readonly SeriesDefinition LeaderlessRepairs = _all.Counter(
        "raftcluster_leaderless_repairs_total",
        "Rows of leaderless tables that were sent to replicas that lacked them, by cause of the repair.",
        maxLabelSets: 3,
        "cause"
    );
    public static readonly SeriesDefinition LeaderlessRequests = _all.Counter(
        "raftcluster_leaderless_requests_total",
        "Requests for a row of a leaderless table, by result: done, sloppy (on fewer disks than w), too-few-copies, "
            + "unknown or refused.",
        maxLabelSets: 5,
        "result"
    );
    public static readonly SeriesDefinition LeaderlessSpread = _all.Histogram(
        "raftcluster_leaderless_spread_seconds",
        "Time between the first and the last replica storing a write, for writes that every replica accepted."
            + " A read with r=1 may be stale for this long.",
        StorageSeries.SyncBuckets
    );
    public static readonly SeriesDefinition LeaderlessCompared = _all.Gauge(
        "raftcluster_leaderless_comparison_age_seconds",
        "Time since the node last completed a comparison of its replicas with another voter's, or since its "
            + "first attempt.",
        Series.Members,
        "peer"
    );
    public static readonly SeriesDefinition LeaderlessTombstones = _all.Gauge(
        "raftcluster_leaderless_tombstones",
        "Tombstones of deleted and expired rows that the last garbage collection left in the node's replica."
    );
    public static readonly SeriesDefinition LeaderlessUnreadable = _all.Counter(
        "raftcluster_leaderless_unreadable_total",
        "Times that a request or a sweep found an unreadable stored row. Lists omit such a row; a put or a "
            + "delete replaces it."
    );
    public static readonly SeriesDefinition LeaderlessLostFiles = _all.Gauge(
        "raftcluster_leaderless_lost_files",
        "Files that the node has quarantined in its data directory, with acknowledged rows that are in no table."
    );
    public static readonly SeriesDefinition LeaderlessForgotten = _all.Counter(
        "raftcluster_leaderless_forgotten_total",
        "Tombstones of deleted and expired rows that the local replica purged after every member had them."
    );

    // Placed tables.
    public static readonly SeriesDefinition PlacementPartitions = _all.Gauge(
        "raftcluster_placement_partitions",
        "Partitions of sharded tables that the node owns."
    );
    public static readonly SeriesDefinition PlacementMoving = _all.Gauge(
        "raftcluster_placement_moving_partitions",
        "Partitions that are currently moving, across the cluster."
    );
    public static readonly SeriesDefinition PlacementDegraded = _all.Gauge(
        "raftcluster_placement_degraded_partitions",
        "Partitions with an owner that lost its disk or was removed, across the cluster."
    );
    public static readonly SeriesDefinition PlacementHintedRows = _all.Gauge(
        "raftcluster_placement_stray_partitions",
        "Partitions for which the node has hinted rows to deliver to their owners."
    );
    public static readonly SeriesDefinition PlacementFilled = _all.Counter(
        "raftcluster_placement_filled_total",
        "Partitions that the node has fetched for a move."
    );
    public static readonly SeriesDefinition PlacementStandIns = _all.Counter(
        "raftcluster_placement_stand_in_writes_total",
        "Writes to fallback nodes (stand-ins) that counted toward the quorums of the node's sloppy writes."
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
