using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <content>
/// The functions of RocksDB's C API (<c>rocksdb/c.h</c>) that measure a store's files and reclaim disk space. An
/// <c>nint</c> is a native handle or string, and <c>error</c> receives a message on failure.
/// </content>
internal static unsafe partial class RocksApi
{
    /// <summary>Deletes the files whose keys are all within a range, without rewriting any.</summary>
    [LibraryImport(Library)]
    public static partial void rocksdb_delete_file_in_range_cf(
        nint database,
        nint family,
        byte* from,
        nuint fromLength,
        byte* to,
        nuint toLength,
        nint* error
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_disable_file_deletions(nint database, nint* error);

    [LibraryImport(Library)]
    public static partial void rocksdb_enable_file_deletions(nint database, nint* error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_livefiles_storage_info_options_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_livefiles_storage_info_options_destroy(nint options);

    [LibraryImport(Library)]
    public static partial nint rocksdb_get_livefiles_storage_info(nint database, nint options, nint* error);

    [LibraryImport(Library)]
    public static partial nuint rocksdb_livefiles_storage_info_count(nint list);

    [LibraryImport(Library)]
    public static partial nint rocksdb_livefiles_storage_info_relative_filename(nint list, nuint index);

    [LibraryImport(Library)]
    public static partial ulong rocksdb_livefiles_storage_info_size(nint list, nuint index);

    [LibraryImport(Library)]
    public static partial void rocksdb_livefiles_storage_info_destroy(nint list);

    /// <summary>Lists the store's files. The following functions read the list, and free it.</summary>
    [LibraryImport(Library)]
    public static partial nint rocksdb_livefiles(nint database);

    [LibraryImport(Library)]
    public static partial int rocksdb_livefiles_count(nint files);

    [LibraryImport(Library)]
    public static partial nint rocksdb_livefiles_column_family_name(nint files, int index);

    [LibraryImport(Library)]
    public static partial int rocksdb_livefiles_level(nint files, int index);

    [LibraryImport(Library)]
    public static partial nuint rocksdb_livefiles_size(nint files, int index);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_smallestkey(nint files, int index, nuint* length);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_largestkey(nint files, int index, nuint* length);

    [LibraryImport(Library)]
    public static partial void rocksdb_livefiles_destroy(nint files);

    /// <summary>Sets whether new files are preallocated: 1 for yes, 0 for no.</summary>
    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_allow_fallocate(nint options, byte allows);

    /// <summary>Sets whether reads bypass the page cache: 1 for yes, 0 for no.</summary>
    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_use_direct_reads(nint options, byte isDirect);

    /// <summary>Changes options of an open column family, given as pairs of strings.</summary>
    [LibraryImport(Library)]
    public static partial void rocksdb_set_options_cf(
        nint database,
        nint family,
        int count,
        nint* names,
        nint* values,
        nint* error
    );

    /// <summary>Aborts the rewrites that were requested explicitly, and rejects further ones.</summary>
    [LibraryImport(Library)]
    public static partial void rocksdb_disable_manual_compaction(nint database);

    /// <summary>
    /// Makes RocksDB rewrite a file that has this many deletions among any <paramref name="window"/> consecutive keys.
    /// </summary>
    [LibraryImport(Library)]
    public static partial void rocksdb_options_add_compact_on_deletion_collector_factory(
        nint options,
        nuint window,
        nuint deletions
    );
}
