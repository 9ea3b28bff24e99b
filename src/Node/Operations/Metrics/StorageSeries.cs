namespace RaftCluster.Node.Operations.Metrics;

/// <summary>The metrics of the log, RocksDB, the disk and conflicts.</summary>
internal static class StorageSeries
{
    private static readonly SeriesList _all = [];

    public static readonly double[] SyncBuckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5];

    // The log on the disk.
    public static readonly SeriesDefinition LogSyncDuration = _all.Histogram(
        "raftcluster_log_sync_duration_seconds",
        "Time taken to write and fdatasync the pending log records.",
        SyncBuckets
    );
    public static readonly SeriesDefinition LogWritten = _all.Counter(
        "raftcluster_log_written_bytes_total",
        "Bytes written to the log and synced."
    );
    public static readonly SeriesDefinition LogSize = _all.Gauge(
        "raftcluster_log_size_bytes",
        "Size of the log's records on disk."
    );

    // RocksDB. A metric with a label declares how many values that can have, such as one for each column family.
    private const int Families = 6;
    public static readonly SeriesDefinition StoreFiles = _all.Gauge(
        "raftcluster_rocksdb_files_bytes",
        "Bytes of RocksDB's files, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreMemory = _all.Gauge(
        "raftcluster_rocksdb_memtables_bytes",
        "Size of the memtables, by column family. Their data is on disk only in the Raft log.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreKeys = _all.Gauge(
        "raftcluster_rocksdb_keys",
        "Estimated number of keys, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreLevel0 = _all.Gauge(
        "raftcluster_rocksdb_level0_files",
        "Number of level 0 files, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StorePending = _all.Gauge(
        "raftcluster_rocksdb_pending_compaction_bytes",
        "Estimated bytes pending compaction, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreFlushed = _all.Counter(
        "raftcluster_rocksdb_flushed_bytes_total",
        "Bytes that memtable flushes wrote, in steps of about 1 MiB."
    );
    public static readonly SeriesDefinition StoreWritten = _all.Counter(
        "raftcluster_rocksdb_written_bytes_total",
        "Bytes that flushes and compactions wrote, in steps of about 10 MiB. Divided by the flushed bytes, this is the "
            + "write amplification."
    );
    public static readonly SeriesDefinition StoreCompactions = _all.Gauge(
        "raftcluster_rocksdb_running_compactions",
        "Number of running compactions."
    );
    public static readonly SeriesDefinition StoreFlushes = _all.Gauge(
        "raftcluster_rocksdb_running_flushes",
        "Number of running memtable flushes."
    );
    public static readonly SeriesDefinition StoreStalls = _all.Counter(
        "raftcluster_rocksdb_stalls_total",
        "Write stalls, by kind: writes were either delayed or stopped.",
        maxLabelSets: 2,
        "kind"
    );
    public static readonly SeriesDefinition StoreStopped = _all.Gauge(
        "raftcluster_rocksdb_write_stopped",
        "1 while writes are stopped until a flush or a compaction completes."
    );
    public static readonly SeriesDefinition StoreDelayed = _all.Gauge(
        "raftcluster_rocksdb_delayed_write_rate_bytes",
        "The rate to which writes are throttled, in bytes per second; 0 when they are not throttled."
    );
    public static readonly SeriesDefinition UnsettledRanges = _all.Gauge(
        "raftcluster_range_deletes_pending",
        "Range deletes and drops whose rows are not moved into history yet."
    );
    public static readonly SeriesDefinition FailedIndexes = _all.Gauge(
        "raftcluster_failed_indexes",
        "Number of indexes that have failed. They serve no reads, and reject no duplicates."
    );
    public static readonly SeriesDefinition StoreCache = _all.Gauge(
        "raftcluster_rocksdb_block_cache_bytes",
        "Memory used by the block cache."
    );
    public static readonly SeriesDefinition StoreCacheLimit = _all.Gauge(
        "raftcluster_rocksdb_block_cache_capacity_bytes",
        "Capacity of the block cache."
    );
    public static readonly SeriesDefinition WrittenRowCache = _all.Gauge(
        "raftcluster_written_rows_cache_bytes",
        "Memory used by the cache of recently written rows."
    );
    public static readonly SeriesDefinition StoreReaders = _all.Gauge(
        "raftcluster_rocksdb_table_readers_bytes",
        "Memory used by indexes and filters outside the block cache."
    );
    public static readonly SeriesDefinition StoreErrors = _all.Counter(
        "raftcluster_rocksdb_background_errors_total",
        "Background errors, including compactions postponed for lack of disk space."
    );

    // The disk.
    public static readonly SeriesDefinition DiskSize = _all.Gauge(
        "raftcluster_disk_size_bytes",
        "The size of the disk that the data directory is on."
    );
    public static readonly SeriesDefinition DiskFree = _all.Gauge(
        "raftcluster_disk_free_bytes",
        "Free disk space available to the node."
    );
    public static readonly SeriesDefinition DiskReserve = _all.Gauge(
        "raftcluster_disk_reserve_bytes",
        "Disk space that the node keeps free as a reserve."
    );
    public static readonly SeriesDefinition DiskWorking = _all.Gauge(
        "raftcluster_disk_working_bytes",
        "Disk space that the store needs for compactions, in addition to the reserve."
    );
    public static readonly SeriesDefinition DiskLow = _all.Gauge(
        "raftcluster_disk_low",
        "1 while free disk space is below the reserve plus the working space. Only writes that free space are"
            + " accepted then."
    );
    public static readonly SeriesDefinition DiskUsage = _all.Gauge(
        "raftcluster_disk_usage_bytes",
        "Disk space used by the data directory, by kind.",
        maxLabelSets: 8,
        "kind"
    );

    // The disk's progress.
    public static readonly SeriesDefinition DiskStalled = _all.Gauge(
        "raftcluster_disk_stalled",
        "1 while a write to the node's disk is stalled."
    );
    public static readonly SeriesDefinition DiskSlow = _all.Gauge(
        "raftcluster_disk_slow",
        "1 while the node's fsyncs stay much slower than a majority's."
    );

    // Scrubbing.
    public static readonly SeriesDefinition ScrubTime = _all.Gauge(
        "raftcluster_scrub_last_success_timestamp_seconds",
        "Time when scrubbing last found all files intact, in seconds since the Unix epoch; 0 before the first pass."
    );
    public static readonly SeriesDefinition ScrubDamage = _all.Gauge(
        "raftcluster_scrub_damaged",
        "Whether a file is corrupt or unreadable, or a log segment was lost within the last hour."
    );

    // Conflicts.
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

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
