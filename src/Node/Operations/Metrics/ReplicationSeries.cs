namespace RaftCluster.Node.Operations.Metrics;

/// <summary>The metrics of tables without a leader, and of sites.</summary>
internal static class ReplicationSeries
{
    private static readonly SeriesList _all = [];

    /// <summary>A table is shared by at most eight sites, but a cluster may know more.</summary>
    private const int Sites = 7;

    // Tables without a leader.
    public static readonly SeriesDefinition LeaderlessTables = _all.Gauge(
        "raftcluster_leaderless_tables",
        "Tables without a leader."
    );
    public static readonly SeriesDefinition LeaderlessIncomplete = _all.Gauge(
        "raftcluster_leaderless_incomplete_tables",
        "Tables without a leader whose replica here lacks rows that it acknowledged: "
            + "the others are filling it, and it serves no reads."
    );
    public static readonly SeriesDefinition LeaderlessWaiting = _all.Gauge(
        "raftcluster_leaderless_waiting_rows",
        "Hints: rows that the node has yet to bring to a replica which did not respond.",
        Series.Members,
        "peer"
    );
    public static readonly SeriesDefinition LeaderlessRepairs = _all.Counter(
        "raftcluster_leaderless_repairs_total",
        "Rows of tables without a leader that were brought to replicas which lacked them, by what found them.",
        3,
        "cause"
    );
    public static readonly SeriesDefinition LeaderlessRequests = _all.Counter(
        "raftcluster_leaderless_requests_total",
        "Requests for a row of a table without a leader: done, sloppy (on fewer disks than w), "
            + "too-few-copies, unknown or refused.",
        5,
        "result"
    );
    public static readonly SeriesDefinition LeaderlessSpread = _all.Histogram(
        "raftcluster_leaderless_spread_seconds",
        "From a write's first disk to its last, for writes that every replica accepted: "
            + "for this long a read with r=1 may be stale.",
        StorageSeries.SyncBuckets
    );
    public static readonly SeriesDefinition LeaderlessCompared = _all.Gauge(
        "raftcluster_leaderless_comparison_age_seconds",
        "Time since the node last compared its replicas with another voter's to the end, or since it began to try.",
        Series.Members,
        "peer"
    );
    public static readonly SeriesDefinition LeaderlessTombstones = _all.Gauge(
        "raftcluster_leaderless_tombstones",
        "Deleted and expired rows that the last sweep left in the node's replica."
    );
    public static readonly SeriesDefinition LeaderlessUnreadable = _all.Counter(
        "raftcluster_leaderless_unreadable_total",
        "How often a request or a sweep met a stored row that can't be read. Lists leave such a row out; a put or a "
            + "delete replaces it."
    );
    public static readonly SeriesDefinition LeaderlessLostFiles = _all.Gauge(
        "raftcluster_leaderless_lost_files",
        "Files in the node's data folder with acknowledged rows that no table shows: the node has set them aside."
    );
    public static readonly SeriesDefinition LeaderlessForgotten = _all.Counter(
        "raftcluster_leaderless_forgotten_total",
        "Deleted and expired rows that the node's replica forgot after every member had them."
    );

    // Placed tables.
    public static readonly SeriesDefinition PlacementPartitions = _all.Gauge(
        "raftcluster_placement_partitions",
        "Partitions of placed tables that the node holds."
    );
    public static readonly SeriesDefinition PlacementMoving = _all.Gauge(
        "raftcluster_placement_moving_partitions",
        "Partitions that move now, in the whole cluster."
    );
    public static readonly SeriesDefinition PlacementDegraded = _all.Gauge(
        "raftcluster_placement_degraded_partitions",
        "Partitions with an owner whose disk is lost or whose member is removed, in the whole cluster."
    );
    public static readonly SeriesDefinition PlacementHintedRows = _all.Gauge(
        "raftcluster_placement_stray_partitions",
        "Partitions of which the node has rows to hand to their owners."
    );
    public static readonly SeriesDefinition PlacementFilled = _all.Counter(
        "raftcluster_placement_filled_total",
        "Partitions that the node has fetched for a move."
    );
    public static readonly SeriesDefinition PlacementStandIns = _all.Counter(
        "raftcluster_placement_stand_in_writes_total",
        "Replicas on stand-ins that counted for the node's sloppy writes."
    );

    // Clusters that share tables, and conflicts.
    public static readonly SeriesDefinition SiteLag = _all.Gauge(
        "raftcluster_site_lag_seconds",
        "For how long something of another site has been missing here; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteBacklog = _all.Gauge(
        "raftcluster_site_backlog_revisions",
        "How many revisions of this cluster another site has not confirmed; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteBacklogUse = _all.Gauge(
        "raftcluster_site_backlog_ratio",
        "The age of the oldest revision that another site has not confirmed, as a part of --site-backlog; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteClockOffset = _all.Gauge(
        "raftcluster_site_clock_offset_seconds",
        "How far the clock of another site is ahead of this cluster's; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteWaiting = _all.Gauge(
        "raftcluster_site_waiting",
        "1 while the link to another site waits, by why; leader only.",
        Sites,
        "site",
        "reason"
    );
    public static readonly SeriesDefinition SiteWarning = _all.Gauge(
        "raftcluster_site_warning",
        "1 while a site puts shared rows at risk: old-version, history-ahead, set-back or gap; leader only.",
        3 * (Sites + 1),
        "site",
        "kind"
    );
    public static readonly SeriesDefinition ConflictsFound = _all.Counter(
        "raftcluster_conflicts_total",
        "Versions of rows whose writers did not know of each other, as the node saw them, "
            + "by what the table does with them.",
        5,
        "strategy"
    );
    public static readonly SeriesDefinition ConflictsOpen = _all.Gauge(
        "raftcluster_conflicts_open",
        "Rows that have several versions, until a writer replaces them."
    );
    public static readonly SeriesDefinition ConflictsLost = _all.Gauge(
        "raftcluster_conflicts_lost",
        "Versions of rows of shared tables that lost, and are kept."
    );

    /// <summary>All of them, in the order of this file.</summary>
    public static IReadOnlyList<SeriesDefinition> All => _all;
}
