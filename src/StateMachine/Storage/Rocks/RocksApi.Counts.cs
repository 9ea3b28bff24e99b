using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage.Rocks;

/// <content>The counters that RocksDB keeps for each thread.</content>
internal static partial class RocksApi
{
    [LibraryImport(Library)]
    public static partial void rocksdb_set_perf_level(int level);

    [LibraryImport(Library)]
    public static partial nint rocksdb_perfcontext_create();

    [LibraryImport(Library)]
    [SuppressGCTransition]
    public static partial ulong rocksdb_perfcontext_metric(nint context, int metric);

    [LibraryImport(Library)]
    public static partial void rocksdb_perfcontext_destroy(nint context);
}
