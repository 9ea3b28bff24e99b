using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <content>The functions that measure a store's files and reclaim disk space.</content>
internal static unsafe partial class RocksApi
{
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
    public static partial nint rocksdb_livefiles(nint database);

    [LibraryImport(Library)]
    public static partial int rocksdb_livefiles_count(nint files);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_smallestkey(nint files, int index, nuint* length);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_largestkey(nint files, int index, nuint* length);

    [LibraryImport(Library)]
    public static partial void rocksdb_livefiles_destroy(nint files);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_allow_fallocate(nint options, byte allows);

    [LibraryImport(Library)]
    public static partial void rocksdb_set_options_cf(
        nint database,
        nint family,
        int count,
        nint* names,
        nint* values,
        nint* error
    );

    [LibraryImport(Library)]
    public static partial void rocksdb_disable_manual_compaction(nint database);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_add_compact_on_deletion_collector_factory(
        nint options,
        nuint window,
        nuint deletions
    );
}
