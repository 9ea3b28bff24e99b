namespace RaftCluster.Node.Operations.Metrics;

/// <summary>The metrics of tables without a leader, and of sites.</summary>
internal static class ReplicationSeries
{
    private static readonly SeriesList _all = [];

    /// <summary>
    /// The expected maximum of other sites, for the number of label combinations. A table is shared by at most eight
    /// sites, including this one, but a cluster may know more.
    /// </summary>
    private const int Sites = 7;

    // Tables without a leader.
    public static readonly SeriesDefinition LeaderlessTables = _all.Gauge(
        "raftcluster_leaderless_tables",
        "Tables without a leader."
    );
    public static readonly SeriesDefinition LeaderlessIncomplete = _all.Gauge(
        "raftcluster_leaderless_incomplete_tables",
        "Tables without a leader whose local replica lacks rows that it acknowledged. Such a replica serves "
            + "no reads while the others refill it."
    );
    public static readonly SeriesDefinition LeaderlessWaiting = _all.Gauge(
        "raftcluster_leaderless_waiting_rows",
        "Hints: rows that the node has yet to deliver to a replica that did not respond.",
        Series.Members,
        "peer"
    );
    public static readonly SeriesDefinition LeaderlessRepairs = _all.Counter(
        "raftcluster_leaderless_repairs_total",
        "Rows of tables without a leader that were sent to replicas that lacked them, by cause of the repair.",
        maxLabelSets: 3,
        "cause"
    );
    public static readonly SeriesDefinition LeaderlessRequests = _all.Counter(
        "raftcluster_leaderless_requests_total",
        "Requests for a row of a table without a leader, by result: done, sloppy (on fewer disks than w), "
            + "too-few-copies, unknown or refused.",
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
        "Deleted and expired rows that the last sweep left in the node's replica."
    );
    public static readonly SeriesDefinition LeaderlessUnreadable = _all.Counter(
        "raftcluster_leaderless_unreadable_total",
        "Times that a request or a sweep found an unreadable stored row. Lists omit such a row; a put or a "
            + "delete replaces it."
    );
    public static readonly SeriesDefinition LeaderlessLostFiles = _all.Gauge(
        "raftcluster_leaderless_lost_files",
        "Files that the node has set aside in its data folder, with acknowledged rows that are in no table."
    );
    public static readonly SeriesDefinition LeaderlessForgotten = _all.Counter(
        "raftcluster_leaderless_forgotten_total",
        "Tombstones of deleted and expired rows that the local replica purged after every member had them."
    );

    // Placed tables.
    public static readonly SeriesDefinition PlacementPartitions = _all.Gauge(
        "raftcluster_placement_partitions",
        "Partitions of placed tables that the node owns."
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
        "Replicas on stand-ins that counted for the node's sloppy writes."
    );

    // Clusters that share tables, and conflicts.
    public static readonly SeriesDefinition SiteLag = _all.Gauge(
        "raftcluster_site_lag_seconds",
        "Replication lag: how long changes of another site have been missing here; leader only.",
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
        "Age of the oldest revision that another site has not confirmed, as a fraction of --site-backlog; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteClockOffset = _all.Gauge(
        "raftcluster_site_clock_offset_seconds",
        "How far the clock of another site is ahead of this cluster's; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteStandby = _all.Gauge(
        "raftcluster_site_standby",
        "1 while a site, this one or another, has failed over and is a standby; leader only.",
        Sites + 1,
        "site"
    );
    public static readonly SeriesDefinition SiteFit = _all.Gauge(
        "raftcluster_site_fit",
        "1 while this site passes the check that sites=true adds to /readyz; leader only."
    );
    public static readonly SeriesDefinition SiteWaiting = _all.Gauge(
        "raftcluster_site_waiting",
        "1 while the link to another site is waiting, by reason; leader only.",
        Sites,
        "site",
        "reason"
    );
    public static readonly SeriesDefinition SiteWarning = _all.Gauge(
        "raftcluster_site_warning",
        "1 while a site puts shared rows at risk: old-version, history-ahead, set-back, gap or copy; leader only.",
        // No site, including this one, has all four kinds: only this site can have set-back, and only others a gap.
        maxLabelSets: 3 * (Sites + 1),
        "site",
        "kind"
    );
    public static readonly SeriesDefinition ConflictsFound = _all.Counter(
        "raftcluster_conflicts_total",
        "Concurrently written row versions that the node detected, by the table's conflict strategy.",
        maxLabelSets: 5,
        "strategy"
    );
    public static readonly SeriesDefinition ConflictsOpen = _all.Gauge(
        "raftcluster_conflicts_open",
        "Rows that have several versions, until a writer replaces them."
    );
    public static readonly SeriesDefinition ConflictsLost = _all.Gauge(
        "raftcluster_conflicts_lost",
        "Retained row versions of shared tables that lost a conflict."
    );

    /// <summary>All of them, in the order of this file.</summary>
    public static IReadOnlyList<SeriesDefinition> All => _all;
}
