namespace RaftCluster.Node.Operations.Metrics;

/// <summary>The metrics of the log, RocksDB, the disk and backups.</summary>
internal static class StorageSeries
{
    private static readonly SeriesList _all = [];

    /// <summary>The bucket bounds for durations of disk syncs.</summary>
    public static readonly double[] SyncBuckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5];

    // The log on the disk.
    public static readonly SeriesDefinition LogSyncDuration = _all.Histogram(
        "raftcluster_log_sync_duration_seconds",
        "How long it took to write and fdatasync what waited for the log.",
        SyncBuckets
    );
    public static readonly SeriesDefinition LogWritten = _all.Counter(
        "raftcluster_log_written_bytes_total",
        "Bytes written to the log and synced."
    );
    public static readonly SeriesDefinition LogSize = _all.Gauge(
        "raftcluster_log_size_bytes",
        "The bytes of the log's records on disk."
    );

    // RocksDB.
    private const int Families = 6;
    public static readonly SeriesDefinition StoreFiles = _all.Gauge(
        "raftcluster_rocksdb_files_bytes",
        "Bytes of RocksDB's files, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreMemory = _all.Gauge(
        "raftcluster_rocksdb_memtables_bytes",
        "Bytes that are in memory alone, by column family; the log has them on the disk.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreKeys = _all.Gauge(
        "raftcluster_rocksdb_keys",
        "About how many keys there are, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreLevel0 = _all.Gauge(
        "raftcluster_rocksdb_level0_files",
        "Files of the newest level, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StorePending = _all.Gauge(
        "raftcluster_rocksdb_pending_compaction_bytes",
        "About how many bytes have to be rewritten before all is in order, by column family.",
        Families,
        "family"
    );
    public static readonly SeriesDefinition StoreCompactions = _all.Gauge(
        "raftcluster_rocksdb_running_compactions",
        "Rewrites of files that run now."
    );
    public static readonly SeriesDefinition StoreFlushes = _all.Gauge(
        "raftcluster_rocksdb_running_flushes",
        "Memory that is being written out now."
    );
    public static readonly SeriesDefinition StoreStalls = _all.Counter(
        "raftcluster_rocksdb_stalls_total",
        "Times that writes were slowed down or stopped, by which.",
        2,
        "kind"
    );
    public static readonly SeriesDefinition StoreStopped = _all.Gauge(
        "raftcluster_rocksdb_write_stopped",
        "1 while writes are stopped until memory is written out or files are rewritten."
    );
    public static readonly SeriesDefinition StoreDelayed = _all.Gauge(
        "raftcluster_rocksdb_delayed_write_rate_bytes",
        "To how many bytes a second writes are slowed down; 0 when they are not."
    );
    public static readonly SeriesDefinition UnsettledRanges = _all.Gauge(
        "raftcluster_range_deletes_pending",
        "Range deletes and drops whose rows are not moved into history yet."
    );
    public static readonly SeriesDefinition StoreCache = _all.Gauge(
        "raftcluster_rocksdb_block_cache_bytes",
        "Bytes of files that are kept in memory."
    );
    public static readonly SeriesDefinition StoreCacheLimit = _all.Gauge(
        "raftcluster_rocksdb_block_cache_capacity_bytes",
        "How many bytes of files may be kept in memory."
    );
    public static readonly SeriesDefinition StoreReaders = _all.Gauge(
        "raftcluster_rocksdb_table_readers_bytes",
        "Bytes of memory for indexes and filters beside the cache."
    );
    public static readonly SeriesDefinition StoreErrors = _all.Counter(
        "raftcluster_rocksdb_background_errors_total",
        "Background errors, including compactions postponed for lack of disk space."
    );

    // The disk.
    public static readonly SeriesDefinition DiskSize = _all.Gauge(
        "raftcluster_disk_size_bytes",
        "The size of the disk that the data folder is on."
    );
    public static readonly SeriesDefinition DiskFree = _all.Gauge(
        "raftcluster_disk_free_bytes",
        "The free bytes that the node can use."
    );
    public static readonly SeriesDefinition DiskReserve = _all.Gauge(
        "raftcluster_disk_reserve_bytes",
        "How many bytes of it are to stay free."
    );
    public static readonly SeriesDefinition DiskWorking = _all.Gauge(
        "raftcluster_disk_working_bytes",
        "How many bytes the store needs beside the reserve, to rewrite its files."
    );
    public static readonly SeriesDefinition DiskLow = _all.Gauge(
        "raftcluster_disk_low",
        "1 while there is less free than both: only writes that free space are accepted."
    );
    public static readonly SeriesDefinition DiskUsage = _all.Gauge(
        "raftcluster_disk_usage_bytes",
        "The bytes of the data folder, by kind.",
        8,
        "kind"
    );

    // Scheduled backups.
    public static readonly SeriesDefinition BackupInterval = _all.Gauge(
        "raftcluster_backup_interval_seconds",
        "How long from one backup to the next; missing without scheduled backups."
    );
    public static readonly SeriesDefinition BackupTime = _all.Gauge(
        "raftcluster_backup_last_success_timestamp_seconds",
        "When the newest backup was made, in seconds since 1970."
    );
    public static readonly SeriesDefinition BackupSize = _all.Gauge(
        "raftcluster_backup_last_size_bytes",
        "How large the newest backup is."
    );
    public static readonly SeriesDefinition BackupRevision = _all.Gauge(
        "raftcluster_backup_last_revision",
        "Up to which revision the newest backup goes."
    );
    public static readonly SeriesDefinition BackupFailing = _all.Gauge(
        "raftcluster_backup_failing",
        "1 when the last try failed; missing without scheduled backups."
    );
    public static readonly SeriesDefinition ArchiveInterval = _all.Gauge(
        "raftcluster_archive_interval_seconds",
        "How often new revisions are saved; missing without --archive-every."
    );
    public static readonly SeriesDefinition ArchiveLag = _all.Gauge(
        "raftcluster_archive_lag_seconds",
        "The age of the last moment at which the archive had everything; missing without --archive-every."
    );

    /// <summary>All of them, in the order of this file.</summary>
    public static IReadOnlyList<SeriesDefinition> All => _all;
}
