using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>RocksDB's options, each with its reason, until the store that they are for is open.</summary>
internal sealed class DatabaseTuning : IDisposable
{
    // RocksDB's kDataBlockBinaryAndHash.
    private const int BinarySearchAndHash = 1;

    // Its WARN_LEVEL.
    private const int Warnings = 2;

    // Its kLZ4Compression.
    private const int Lz4 = 4;

    private const uint SecondsADay = 24 * 60 * 60;

    private readonly RowStoreOptions _options;
    private readonly nint _cache;
    private readonly List<nint> _made = [];

    public DatabaseTuning(RowStoreOptions options, OpenMode opening)
    {
        _options = options;
        // Lock-free reads, unlike the LRU cache; 0 lets it find out how large entries are. All families share it.
        _cache = RocksApi.rocksdb_cache_create_hyper_clock((nuint)options.BlockCacheBytes, estimatedEntryCharge: 0);
        Default = Create();
        Store = Create();
        RocksApi.rocksdb_options_set_create_if_missing(Store, Flag(opening == OpenMode.OrMake));
        RocksApi.rocksdb_options_set_create_missing_column_families(Store, Flag(opening != OpenMode.ReadOnly));
        RocksApi.rocksdb_options_set_max_open_files(Store, options.MaximumOpenFiles);
        // Write out steadily, so that a flush does not end in one long wait for the disk.
        RocksApi.rocksdb_options_set_bytes_per_sync(Store, 1 << 20);
        // RocksDB would take the longest length for each new file at once, which can be all that a low disk has left.
        RocksApi.rocksdb_options_set_allow_fallocate(Store, 0);
        // All memtables together, so that history and rows can't outgrow the memory meant for both.
        RocksApi.rocksdb_options_set_db_write_buffer_size(Store, (nuint)(2 * options.WriteBufferBytes));
        RocksApi.rocksdb_options_set_info_log_level(Store, Warnings);
        RocksApi.rocksdb_options_set_keep_log_file_num(Store, 4);
        RocksApi.rocksdb_options_set_max_log_file_size(Store, 4 << 20);
        RocksApi.rocksdb_options_set_stats_dump_period_sec(Store, 0);
        RocksApi.rocksdb_options_set_skip_stats_update_on_db_open(Store, 1);
        RocksApi.rocksdb_options_set_max_background_jobs(Store, options.BackgroundJobs);
        // Without RocksDB's own log, the column families would otherwise reach the disk at different positions.
        RocksApi.rocksdb_options_set_atomic_flush(Store, 1);
        // RocksDB does not repeat a failed write: the process stops, and the log replays. A full disk is the exception.
        // There the file manager of SpaceLimit begins a recovery, but the store has failed for good by then.
        RocksApi.rocksdb_options_set_max_bgerror_resume_count(Store, 0);
        // The store flushes by itself when it closes in good order, and sees that flush fail.
        RocksApi.rocksdb_options_set_avoid_flush_during_shutdown(Store, 1);
    }

    /// <summary>What the store is opened with.</summary>
    public nint Store { get; }

    /// <summary>What the family is opened with in which nothing is.</summary>
    public nint Default { get; }

    /// <summary>What a family is opened with.</summary>
    public nint For(Family family)
    {
        var writeBuffer = family switch
        {
            Family.Rows or Family.History or Family.Former => _options.WriteBufferBytes,
            Family.Changes => _options.WriteBufferBytes / 2,
            _ => _options.WriteBufferBytes / 8,
        };
        var columns = Create();
        SetTable(columns, family);
        RocksApi.rocksdb_options_set_write_buffer_size(columns, (nuint)Math.Max(writeBuffer, 64 << 10));
        // Room for writes while earlier memtables are on their way to disk.
        RocksApi.rocksdb_options_set_max_write_buffer_number(columns, 4);
        RocksApi.rocksdb_options_set_level_compaction_dynamic_level_bytes(columns, 1);
        // The newest files are merged with all of the older ones that they overlap: seldom, then, and many at once. Until then a look-up
        // asks the filter of each.
        RocksApi.rocksdb_options_set_level0_file_num_compaction_trigger(columns, 12);
        // What a rewrite takes for a while, on top of what there is, must not depend on how large the store is.
        RocksApi.rocksdb_options_set_max_compaction_bytes(columns, 256 << 20);
        SetCompression(columns);
        // Each entry's view lets the one before it go, and each time RocksDB would rewrite the files that only the
        // old one held back, that is, every file once more right after it was written.
        RocksApi.rocksdb_options_set_bottommost_file_compaction_delay(columns, SecondsADay);
        if (family == Family.Rows)
        {
            // Most rows looked up are not among the newest: say so without searching the memtables.
            RocksApi.rocksdb_options_set_memtable_prefix_bloom_size_ratio(columns, 0.05);
            RocksApi.rocksdb_options_set_memtable_whole_key_filtering(columns, 1);
        }

        return columns;
    }

    public void Dispose()
    {
        _made.ForEach(RocksApi.rocksdb_options_destroy);
        RocksApi.rocksdb_cache_destroy(_cache);
    }

    /// <summary>
    /// New files are compressed in haste, which halves a flush. The lowest level keeps most of the data.
    /// </summary>
    private static void SetCompression(nint columns)
    {
        // RocksDB's default window. For LZ4, a negative level is the acceleration.
        const int windowBits = -14;
        RocksApi.rocksdb_options_set_compression(columns, Lz4);
        RocksApi.rocksdb_options_set_compression_options(columns, windowBits, level: -8, strategy: 0, dictionary: 0);
        RocksApi.rocksdb_options_set_bottommost_compression(columns, Lz4);
        RocksApi.rocksdb_options_set_bottommost_compression_options(
            columns, windowBits, level: -1, strategy: 0, dictionary: 0, isEnabled: 1);
    }

    /// <summary>How its files are laid out.</summary>
    private void SetTable(nint columns, Family family)
    {
        var table = RocksApi.rocksdb_block_based_options_create();
        RocksApi.rocksdb_block_based_options_set_block_cache(table, _cache);
        RocksApi.rocksdb_block_based_options_set_block_size(table, 8 << 10);
        // Indexes stay in memory. With longer intervals they keep a prefix that keys share only once in each.
        RocksApi.rocksdb_block_based_options_set_index_block_restart_interval(table, NativeHeap.IsShort ? 16 : 1);
        // The table's from here on.
        RocksApi.rocksdb_block_based_options_set_filter_policy(table, RocksApi.rocksdb_filterpolicy_create_bloom_full(10));
        RocksApi.rocksdb_block_based_options_set_whole_key_filtering(table, 1);
        if (family == Family.Rows)
        {
            // Rows are looked up one by one: a hash in each block saves the search in it.
            RocksApi.rocksdb_block_based_options_set_data_block_index_type(table, BinarySearchAndHash);
            RocksApi.rocksdb_block_based_options_set_data_block_hash_ratio(table, 0.75);
        }

        RocksApi.rocksdb_options_set_block_based_table_factory(columns, table);
        RocksApi.rocksdb_block_based_options_destroy(table);
    }

    private nint Create()
    {
        var made = RocksApi.rocksdb_options_create();
        _made.Add(made);
        return made;
    }

    private static byte Flag(bool value) => value ? (byte)1 : (byte)0;
}
