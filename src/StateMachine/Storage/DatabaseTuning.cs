using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Builds the native RocksDB options for opening a store. It can be disposed once the store is open.</summary>
internal sealed class DatabaseTuning : IDisposable
{
    // RocksDB's kDataBlockBinaryAndHash.
    private const int BinarySearchAndHash = 1;

    // RocksDB's WARN_LEVEL.
    private const int Warnings = 2;

    // RocksDB's kLZ4Compression.
    private const int Lz4 = 4;

    private const uint SecondsADay = 24 * 60 * 60;

    private readonly RowStoreOptions _options;
    private readonly nint _cache;
    private readonly List<nint> _createdOptions = [];

    public DatabaseTuning(RowStoreOptions options, OpenMode mode)
    {
        _options = options;
        // All column families share this block cache. Unlike the LRU cache it has lock-free reads. An estimate of 0
        // lets it measure the size of its entries itself.
        _cache = RocksApi.rocksdb_cache_create_hyper_clock((nuint)options.BlockCacheBytes, estimatedEntryCharge: 0);
        Default = Create();
        Store = Create();
        RocksApi.rocksdb_options_set_create_if_missing(Store, Flag(mode == OpenMode.OpenOrCreate));
        RocksApi.rocksdb_options_set_create_missing_column_families(Store, Flag(mode != OpenMode.ReadOnly));
        RocksApi.rocksdb_options_set_max_open_files(Store, options.MaximumOpenFiles);
        // Write out steadily, so that a flush does not end in one long wait for the disk.
        RocksApi.rocksdb_options_set_bytes_per_sync(Store, 1 << 20);
        // Preallocating each new file at its maximum size could use all the space that a low disk has left.
        RocksApi.rocksdb_options_set_allow_fallocate(Store, 0);
        // All memtables together, so that history and rows can't outgrow the memory meant for both.
        RocksApi.rocksdb_options_set_db_write_buffer_size(Store, (nuint)(2 * options.WriteBufferBytes));
        RocksApi.rocksdb_options_set_info_log_level(Store, Warnings);
        RocksApi.rocksdb_options_set_keep_log_file_num(Store, 4);
        RocksApi.rocksdb_options_set_max_log_file_size(Store, 4 << 20);
        RocksApi.rocksdb_options_set_stats_dump_period_sec(Store, 0);
        RocksApi.rocksdb_options_set_skip_stats_update_on_db_open(Store, 1);
        RocksApi.rocksdb_options_set_max_background_jobs(Store, options.BackgroundJobs);
        // RocksDB's write-ahead log is off, because the Raft log replaces it. So all column families must be flushed
        // together, or after a crash they would be at different log positions.
        RocksApi.rocksdb_options_set_atomic_flush(Store, 1);
        // Do not retry a failed write: the process stops, and replays the Raft log at its next start. On a full disk
        // RocksDB starts a recovery despite this setting, which has no effect: the store has already failed for good.
        RocksApi.rocksdb_options_set_max_bgerror_resume_count(Store, 0);
        // The store flushes explicitly on a clean shutdown, so that it sees a failure.
        RocksApi.rocksdb_options_set_avoid_flush_during_shutdown(Store, 1);
    }

    /// <summary>The options of the database.</summary>
    public nint Store { get; }

    /// <summary>The options of RocksDB's default column family, which must exist but is not used.</summary>
    public nint Default { get; }

    public nint For(Family family)
    {
        // The families with row values get the largest memtables: Rows has the current versions, and History and Former
        // have the replaced ones.
        var writeBuffer = family switch
        {
            Family.Rows or Family.History or Family.Former => _options.WriteBufferBytes,
            Family.Changes => _options.WriteBufferBytes / 2,
            _ => _options.WriteBufferBytes / 8,
        };
        var familyOptions = Create();
        SetTable(familyOptions, family);
        RocksApi.rocksdb_options_set_write_buffer_size(familyOptions, (nuint)Math.Max(writeBuffer, 64 << 10));
        // Allow writes while earlier memtables are being flushed.
        RocksApi.rocksdb_options_set_max_write_buffer_number(familyOptions, CompactionDebt.MemtablesToStop);
        RocksApi.rocksdb_options_set_level_compaction_dynamic_level_bytes(familyOptions, 1);
        // Level 0 files are merged with all older files that they overlap, so merge seldom and many at once. Until
        // then, a lookup checks the filter of each.
        RocksApi.rocksdb_options_set_level0_file_num_compaction_trigger(familyOptions, CompactionDebt.FilesToCompact);
        // The temporary space that a rewrite needs must not grow with the store.
        RocksApi.rocksdb_options_set_max_compaction_bytes(familyOptions, 256 << 20);
        SetCompression(familyOptions);
        // Applying a log entry releases the previous read snapshot. RocksDB then rewrites the bottom-level files whose
        // old data only that snapshot needed. Without this delay it would rewrite every file right after writing it.
        RocksApi.rocksdb_options_set_bottommost_file_compaction_delay(familyOptions, SecondsADay);
        if (family is Family.Rows or Family.Keys)
        {
            // Most lookups are for keys that are not in the memtables. A filter detects that without a search.
            RocksApi.rocksdb_options_set_memtable_prefix_bloom_size_ratio(familyOptions, 0.05);
            RocksApi.rocksdb_options_set_memtable_whole_key_filtering(familyOptions, 1);
        }

        if (family == Family.History)
        {
            // Each merge of level 0 rewrites the level below it. That should be about as large as the merged files,
            // which are small here. With RocksDB's 256 MiB, a large drop rewrites each version four times.
            RocksApi.rocksdb_options_set_max_bytes_for_level_base(familyOptions, 64 << 20);
        }

        return familyOptions;
    }

    public void Dispose()
    {
        _createdOptions.ForEach(RocksApi.rocksdb_options_destroy);
        RocksApi.rocksdb_cache_destroy(_cache);
    }

    /// <summary>
    /// New files use faster compression, which halves the time of a flush. The lowest level, which holds most of the
    /// data, uses the normal one.
    /// </summary>
    private static void SetCompression(nint familyOptions)
    {
        // -14 is RocksDB's default window. For LZ4, a more negative level is faster and compresses less.
        const int windowBits = -14;
        RocksApi.rocksdb_options_set_compression(familyOptions, Lz4);
        RocksApi.rocksdb_options_set_compression_options(
            familyOptions,
            windowBits,
            level: -8,
            strategy: 0,
            dictionary: 0
        );
        RocksApi.rocksdb_options_set_bottommost_compression(familyOptions, Lz4);
        RocksApi.rocksdb_options_set_bottommost_compression_options(
            familyOptions,
            windowBits,
            level: -1,
            strategy: 0,
            dictionary: 0,
            isEnabled: 1
        );
    }

    /// <summary>Sets the block format, the cache and the filters of a family's files.</summary>
    private void SetTable(nint familyOptions, Family family)
    {
        var table = RocksApi.rocksdb_block_based_options_create();
        RocksApi.rocksdb_block_based_options_set_block_cache(table, _cache);
        RocksApi.rocksdb_block_based_options_set_block_size(table, 8 << 10);
        // Indexes stay in memory. An index stores a complete key once per interval, and only the differing ends of the
        // others. So an interval of 16 saves memory, and 1 is faster to search.
        RocksApi.rocksdb_block_based_options_set_index_block_restart_interval(table, NativeHeap.IsMemoryShort ? 16 : 1);
        // The table options take ownership of the filter policy.
        RocksApi.rocksdb_block_based_options_set_filter_policy(
            table,
            RocksApi.rocksdb_filterpolicy_create_bloom_full(bitsPerKey: 10)
        );
        RocksApi.rocksdb_block_based_options_set_whole_key_filtering(table, 1);
        if (family == Family.Rows)
        {
            // Rows are looked up one by one: a hash in each block saves the search in it.
            RocksApi.rocksdb_block_based_options_set_data_block_index_type(table, BinarySearchAndHash);
            RocksApi.rocksdb_block_based_options_set_data_block_hash_ratio(table, 0.75);
        }

        RocksApi.rocksdb_options_set_block_based_table_factory(familyOptions, table);
        RocksApi.rocksdb_block_based_options_destroy(table);
    }

    /// <summary>Creates a native options object, which <see cref="Dispose"/> destroys.</summary>
    private nint Create()
    {
        var created = RocksApi.rocksdb_options_create();
        _createdOptions.Add(created);
        return created;
    }

    private static byte Flag(bool value) => value ? (byte)1 : (byte)0;
}
