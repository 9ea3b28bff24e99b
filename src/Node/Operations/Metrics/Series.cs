namespace RaftCluster.Node.Operations.Metrics;

/// <summary>
/// Defines the core's metrics, each with its name, help, labels and maximum number of label combinations. Tests compare
/// docs/reference/metrics.md and a node's <c>/metrics</c> with these definitions. A bare number, such as the 8 in
/// <see cref="HealthCheck"/>, is that maximum, and the strings after it are the names of the labels.
/// </summary>
internal static class Series
{
    private static readonly SeriesList _all = [];

    /// <summary>
    /// The number of members that the bounds on label combinations assume. A larger cluster has more combinations, one
    /// for each other member.
    /// </summary>
    public const int Members = 16;

    private const int ConsistencyLevels = 4;

    /// <summary>The pools of each kind of budget, with their root.</summary>
    private const int MemoryPools = 19;
    private const int FilePools = 5;

    // The upper bounds of the histograms' buckets, in seconds.
    private static readonly double[] _quickBuckets =
    [
        0.0001,
        0.00025,
        0.0005,
        0.001,
        0.0025,
        0.005,
        0.01,
        0.05,
        0.25,
        1,
    ];
    private static readonly double[] _diskBuckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5];
    private static readonly double[] _requestBuckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1, 2.5, 10];
    private static readonly double[] _waitBuckets = [0.0005, 0.001, 0.0025, 0.01, 0.05, 0.25, 1, 5];
    private static readonly double[] _stalenessBuckets = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 5, 30];
    private static readonly double[] _transferBuckets = [0.1, 1, 5, 15, 60, 300, 1800];

    // The node's identity and state.
    public static readonly SeriesDefinition BuildInfo = Gauge(
        "raftcluster_build_info",
        "Always 1. The labels give the node's version and runtime.",
        1,
        "version",
        "runtime"
    );
    public static readonly SeriesDefinition NodeInfo = Gauge(
        "raftcluster_node_info",
        "Always 1. The labels identify the node, its cluster and the epoch.",
        1,
        "node",
        "cluster",
        "cluster_id",
        "epoch"
    );
    public static readonly SeriesDefinition HealthCheck = Gauge(
        "raftcluster_health_check",
        "1 when a check of /readyz passes, 0 when it fails.",
        8,
        "check"
    );
    public static readonly SeriesDefinition Rebuilding = Gauge(
        "raftcluster_rebuilding",
        "1 while the node is being rebuilt from the other members after it lost its data."
    );
    public static readonly SeriesDefinition Drained = Gauge(
        "raftcluster_drained",
        "1 while the node avoids leadership, for maintenance."
    );

    // Consensus.
    public static readonly SeriesDefinition HasLeader = Gauge(
        "raftcluster_has_leader",
        "1 when the node knows a leader."
    );
    public static readonly SeriesDefinition IsLeader = Gauge(
        "raftcluster_is_leader",
        "1 when the node leads and has committed in its term."
    );
    public static readonly SeriesDefinition IsVoter = Gauge(
        "raftcluster_is_voter",
        "1 when the node has a vote, 0 for a learner."
    );
    public static readonly SeriesDefinition IsReplica = Gauge("raftcluster_is_replica", "1 for a read replica.");
    public static readonly SeriesDefinition LeaderChanges = Counter(
        "raftcluster_leader_changes_total",
        "Number of leader changes that this node has seen."
    );
    public static readonly SeriesDefinition VotersReplaced = Counter(
        "raftcluster_voters_replaced_total",
        "Number of dead voters that this node has replaced as the leader."
    );
    public static readonly SeriesDefinition Elections = Counter(
        "raftcluster_elections_total",
        "Number of elections in which this node was a candidate."
    );
    public static readonly SeriesDefinition Term = Gauge("raftcluster_term", "The node's current Raft term.");
    public static readonly SeriesDefinition Voters = Gauge(
        "raftcluster_voters",
        "Number of voting members in this node's configuration."
    );
    public static readonly SeriesDefinition Learners = Gauge(
        "raftcluster_learners",
        "Number of non-voting members in this node's configuration."
    );
    public static readonly SeriesDefinition VotersInContact = Gauge(
        "raftcluster_voters_in_contact",
        "Voters that responded to the leader within an election timeout, including the leader; leader only."
    );
    public static readonly SeriesDefinition CommitIndex = Gauge(
        "raftcluster_commit_index",
        "Index of the last entry that is known to be committed."
    );
    public static readonly SeriesDefinition AppliedIndex = Gauge(
        "raftcluster_applied_index",
        "Index of the last applied entry."
    );
    public static readonly SeriesDefinition FirstIndex = Gauge(
        "raftcluster_log_first_index",
        "Index of the first entry in the log."
    );
    public static readonly SeriesDefinition LastIndex = Gauge(
        "raftcluster_log_last_index",
        "Index of the last entry in the log."
    );
    public static readonly SeriesDefinition SyncedIndex = Gauge(
        "raftcluster_log_synced_index",
        "Index of the last entry that is synced to the node's disk."
    );
    public static readonly SeriesDefinition Revision = Gauge(
        "raftcluster_revision",
        "The newest revision of the rows."
    );
    public static readonly SeriesDefinition OldestRevision = Gauge(
        "raftcluster_oldest_revision",
        "The oldest revision that can be read."
    );
    public static readonly SeriesDefinition HistoryRevisions = Gauge(
        "raftcluster_history_revisions",
        "Revisions that follow the oldest one, without those that a restore has skipped."
    );
    public static readonly SeriesDefinition Proposals = Counter(
        "raftcluster_proposals_total",
        "Writes proposed to this node as leader, by outcome.",
        7,
        "outcome"
    );
    public static readonly SeriesDefinition ProposalsPending = Gauge(
        "raftcluster_proposals_pending",
        "Proposed writes that are waiting to be appended to the log."
    );
    public static readonly SeriesDefinition ProposalBytesPending = Gauge(
        "raftcluster_proposals_pending_bytes",
        "Size of the proposed writes that are waiting to be appended to the log."
    );
    public static readonly SeriesDefinition CommitDuration = Histogram(
        "raftcluster_commit_duration_seconds",
        "Time from appending an entry to the leader's log to its commit, including a majority's disk and "
            + "network latency; leader only.",
        _diskBuckets
    );
    public static readonly SeriesDefinition ApplyDuration = Histogram(
        "raftcluster_apply_duration_seconds",
        "Time taken to apply an entry to the state machine.",
        _quickBuckets
    );

    // The other members.
    public static readonly SeriesDefinition PeerRoundTrip = Histogram(
        "raftcluster_peer_round_trip_seconds",
        "Round-trip time of heartbeats to a member; leader only.",
        _quickBuckets,
        Members,
        "peer"
    );
    public static readonly SeriesDefinition PeerLastContact = Gauge(
        "raftcluster_peer_last_contact_seconds",
        "Time since a member last responded to the leader or, on a follower, since the leader's last message.",
        Members,
        "peer"
    );
    public static readonly SeriesDefinition FollowerLagEntries = Gauge(
        "raftcluster_follower_lag_entries",
        "Entries of the leader's log that are not known to be on a member's disk; leader only.",
        Members,
        "peer"
    );
    public static readonly SeriesDefinition FollowerLagBytes = Gauge(
        "raftcluster_follower_lag_bytes",
        "Size of the entries that are not known to be on a member's disk; leader only.",
        Members,
        "peer"
    );
    public static readonly SeriesDefinition FollowerLagSeconds = Gauge(
        "raftcluster_follower_lag_seconds",
        "Age of the oldest entry that is not known to be on a member's disk, or 0 if there is none; leader only.",
        Members,
        "peer"
    );

    // Snapshots.
    public static readonly SeriesDefinition SnapshotsTaken = Counter(
        "raftcluster_snapshots_taken_total",
        "Number of snapshots taken. Each flushes the rows to disk and truncates the log."
    );
    public static readonly SeriesDefinition SnapshotsSent = Counter(
        "raftcluster_snapshots_sent_total",
        "Snapshot transfers to other members, by result. An interrupted transfer resumes where it stopped.",
        2,
        "result"
    );
    public static readonly SeriesDefinition SnapshotsReceived = Counter(
        "raftcluster_snapshots_received_total",
        "Snapshots received completely, by the result of their installation.",
        2,
        "result"
    );
    public static readonly SeriesDefinition SnapshotBytesSent = Counter(
        "raftcluster_snapshot_sent_bytes_total",
        "Bytes of snapshots that were sent."
    );
    public static readonly SeriesDefinition SnapshotDuration = Histogram(
        "raftcluster_snapshot_send_duration_seconds",
        "Time from the start of a snapshot to its installation by the receiver.",
        _transferBuckets
    );
    public static readonly SeriesDefinition TransferDone = Gauge(
        "raftcluster_snapshot_transfer_done_bytes",
        "Bytes transferred of a snapshot in progress; peer is the receiver, and direction is send or receive.",
        Members,
        "peer",
        "direction"
    );
    public static readonly SeriesDefinition TransferSize = Gauge(
        "raftcluster_snapshot_transfer_size_bytes",
        "Total size of a snapshot that is being transferred.",
        Members,
        "peer",
        "direction"
    );

    // Divergence.
    public static readonly SeriesDefinition StateCheckIndex = Gauge(
        "raftcluster_state_check_index",
        "The index that state_check_hash refers to: the last multiple of 1024 applied since the node started."
    );
    public static readonly SeriesDefinition StateCheckHash = Gauge(
        "raftcluster_state_check_hash",
        "The upper 48 bits of the hash of all changes up to state_check_index. Nodes with the same index must"
            + " have the same hash."
    );
    public static readonly SeriesDefinition StatesCompared = Counter(
        "raftcluster_state_comparisons_total",
        "Successful comparisons of the node's state hash with the leader's at the same entry. A mismatch "
            + "stops the node."
    );

    // Reads.
    public static readonly SeriesDefinition ReadGate = Counter(
        "raftcluster_read_gate_passages_total",
        "Reads that checked whether this replica is fresh enough, by consistency and result.",
        ConsistencyLevels * 3,
        "consistency",
        "passage"
    );
    public static readonly SeriesDefinition ReadGateWait = Histogram(
        "raftcluster_read_gate_wait_seconds",
        "How long a read waited until the replica was fresh enough, or timed out. Local reads do not wait.",
        _waitBuckets,
        ConsistencyLevels,
        "consistency"
    );
    public static readonly SeriesDefinition ReadStaleness = Histogram(
        "raftcluster_read_staleness_seconds",
        "Upper bound on the staleness of reads that the node served locally. Linearizable reads are never "
            + "stale and are not counted.",
        _stalenessBuckets,
        ConsistencyLevels,
        "consistency"
    );
    public static readonly SeriesDefinition Staleness = Gauge(
        "raftcluster_staleness_seconds",
        "Current upper bound on how far this replica lags behind the leader."
    );
    public static readonly SeriesDefinition Forwards = Counter(
        "raftcluster_forwarded_requests_total",
        "Requests forwarded to the leader, by result.",
        5,
        "result"
    );

    // The change feed.
    public static readonly SeriesDefinition FeedReaders = Gauge(
        "raftcluster_feed_readers",
        "Change feed readers on this node, by state: reading the initial rows, catching up, or up to date.",
        3,
        "state"
    );
    public static readonly SeriesDefinition FeedReadersLimit = Gauge(
        "raftcluster_feed_readers_limit",
        "Maximum number of change feed readers."
    );
    public static readonly SeriesDefinition FeedLagRevisions = Gauge(
        "raftcluster_feed_reader_lag_revisions",
        "Number of revisions by which the slowest change feed reader lags."
    );
    public static readonly SeriesDefinition FeedLagSeconds = Gauge(
        "raftcluster_feed_reader_lag_seconds",
        "Age of the oldest revision that the slowest change feed reader has not processed."
    );
    public static readonly SeriesDefinition FeedClosed = Counter(
        "raftcluster_feed_readers_closed_total",
        "Change feed readers that the node closed, by reason: too slow, behind the retained history, node "
            + "shutdown, or a token that is no longer valid.",
        4,
        "reason"
    );

    // State that is stored for clients.
    public static readonly SeriesDefinition Tables = Gauge(
        "raftcluster_tables",
        "Number of tables that have or ever had rows, including system tables."
    );
    public static readonly SeriesDefinition Leases = Gauge("raftcluster_leases", "Number of active leases.");
    public static readonly SeriesDefinition Locks = Gauge("raftcluster_locks", "Locks that are held, or have guards.");
    public static readonly SeriesDefinition IdempotencyKeys = Gauge(
        "raftcluster_idempotency_keys",
        "Number of write outcomes stored under idempotency keys."
    );
    public static readonly SeriesDefinition IdempotencyBytes = Gauge(
        "raftcluster_idempotency_keys_bytes",
        "Size of the write outcomes stored under idempotency keys."
    );
    public static readonly SeriesDefinition IdempotencyLimit = Gauge(
        "raftcluster_idempotency_keys_limit",
        "Maximum number of write outcomes stored under idempotency keys."
    );

    // The node's certificate.
    public static readonly SeriesDefinition CertificateExpiry = Gauge(
        "raftcluster_certificate_expiry_timestamp_seconds",
        "Earliest expiry time of the node's certificate and its CAs, in seconds since the Unix epoch; missing without "
            + "--tls-cert."
    );

    // HTTP. The bounds allow for this many pairs of a route and a method, with 8 status codes each on average.
    private const int RoutesAndVerbs = 96;
    public static readonly SeriesDefinition HttpRequests = Counter(
        "raftcluster_http_requests_total",
        "Completed HTTP requests, by route, method and status; 499 if the client disconnected first.",
        8 * RoutesAndVerbs,
        "route",
        "method",
        "code"
    );
    public static readonly SeriesDefinition HttpDuration = Histogram(
        "raftcluster_http_request_duration_seconds",
        "Duration of HTTP requests, excluding change feed streams.",
        _requestBuckets,
        RoutesAndVerbs,
        "route",
        "method"
    );
    public static readonly SeriesDefinition HttpInFlight = Gauge(
        "raftcluster_http_requests_in_flight",
        "HTTP requests in progress, including change feed streams."
    );

    // Connections.
    public static readonly SeriesDefinition Connections = Gauge(
        "raftcluster_connections",
        "Connections that are open, by port: http for clients, peer for other nodes.",
        2,
        "port"
    );
    public static readonly SeriesDefinition ConnectionsLimit = Gauge(
        "raftcluster_connections_limit",
        "Maximum number of connections, by port. At the limit, idle connections are closed to admit new ones.",
        2,
        "port"
    );
    public static readonly SeriesDefinition ConnectionsClosed = Counter(
        "raftcluster_connections_closed_total",
        "Connections closed at the connection limit: idle ones that were evicted, and new ones that were rejected.",
        4,
        "port",
        "reason"
    );
    public static readonly SeriesDefinition OpenFilesLimit = Gauge(
        "raftcluster_open_files_limit",
        "Maximum number of open files and connections of the process. The current number is process_open_handles."
    );

    // Budgets.
    public static readonly SeriesDefinition BudgetBytes = Gauge(
        "raftcluster_budget_used_bytes",
        "Reserved memory, by pool. The root pool is named memory.",
        MemoryPools,
        "pool"
    );
    public static readonly SeriesDefinition BudgetMaximumBytes = Gauge(
        "raftcluster_budget_maximum_bytes",
        "Maximum memory that can be reserved, by pool.",
        MemoryPools,
        "pool"
    );
    public static readonly SeriesDefinition BudgetFiles = Gauge(
        "raftcluster_budget_used_files",
        "Reserved open files, by pool. The root pool is named files.",
        FilePools,
        "pool"
    );
    public static readonly SeriesDefinition BudgetMaximumFiles = Gauge(
        "raftcluster_budget_maximum_files",
        "Maximum number of open files that can be reserved, by pool.",
        FilePools,
        "pool"
    );
    public static readonly SeriesDefinition BudgetRejections = Counter(
        "raftcluster_budget_rejections_total",
        "Reservations that a pool rejected. Each made a request fail or wait.",
        MemoryPools + FilePools,
        "pool"
    );
    public static readonly SeriesDefinition LimitedRequests = Counter(
        "raftcluster_limited_requests_total",
        "Requests that were rejected because their caller had reached a limit.",
        4,
        "limit"
    );

    // The runtime, in addition to the Prometheus library's own metrics.
    public static readonly SeriesDefinition GcPause = Counter(
        "raftcluster_runtime_gc_pause_seconds_total",
        "Total time that all threads were paused for garbage collection."
    );
    public static readonly SeriesDefinition Allocated = Counter(
        "raftcluster_runtime_allocated_bytes_total",
        "Total bytes allocated on the managed heap."
    );
    public static readonly SeriesDefinition HeapSize = Gauge(
        "raftcluster_runtime_heap_size_bytes",
        "Heap size after the last garbage collection, by generation.",
        5,
        "generation"
    );
    public static readonly SeriesDefinition PoolThreads = Gauge(
        "raftcluster_runtime_pool_threads",
        "Number of threads in the thread pool."
    );
    public static readonly SeriesDefinition PoolQueue = Gauge(
        "raftcluster_runtime_pool_queue_length",
        "Number of work items queued for the thread pool."
    );
    public static readonly SeriesDefinition LockContentions = Counter(
        "raftcluster_runtime_lock_contentions_total",
        "Times that a thread had to wait for a lock of the runtime."
    );

    /// <summary>
    /// The metrics of the process and the runtime that the Prometheus library adds, under its own names.
    /// </summary>
    public static readonly (string Name, string Help)[] LibrarySeries =
    [
        ("dotnet_collection_count_total", "GC collection count"),
        ("dotnet_total_memory_bytes", "Total known allocated memory"),
        ("process_cpu_seconds_total", "Total user and system CPU time spent in seconds."),
        ("process_num_threads", "Total number of threads"),
        ("process_open_handles", "Number of open handles"),
        ("process_private_memory_bytes", "Process private memory size"),
        ("process_start_time_seconds", "Start time of the process since unix epoch in seconds."),
        ("process_virtual_memory_bytes", "Virtual memory size in bytes."),
        ("process_working_set_bytes", "Process working set"),
    ];

    public static double[] RequestBuckets => _requestBuckets;

    /// <summary>All metrics of the core, including those of storage and replication.</summary>
    public static IReadOnlyList<SeriesDefinition> All =>
        [.. _all, .. FailuresCollector.All, .. ClockCollector.All, .. MemberCollector.All, .. StorageSeries.All];

    private static SeriesDefinition Gauge(string name, string help, int maxLabelSets = 1, params string[] labels) =>
        _all.Gauge(name, help, maxLabelSets, labels);

    private static SeriesDefinition Counter(string name, string help, int maxLabelSets = 1, params string[] labels) =>
        _all.Counter(name, help, maxLabelSets, labels);

    private static SeriesDefinition Histogram(
        string name,
        string help,
        double[] buckets,
        int maxLabelSets = 1,
        params string[] labels
    ) => _all.Histogram(name, help, buckets, maxLabelSets, labels);
}
