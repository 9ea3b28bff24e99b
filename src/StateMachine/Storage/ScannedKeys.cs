using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// RocksDB's counters of the keys that the current thread's cursors have passed. The difference between two readings is
/// the cost of the reads in between, including keys that no reader sees. It varies between nodes, so applying an entry
/// must never depend on it.
/// </summary>
public static class ScannedKeys
{
    // Enum values from RocksDB's c.h: the perf level that counts without timing, and the ids of two counters.
    private const int CountsOnly = 2;
    private const int KeysSkipped = 10;
    private const int DeletesSkipped = 11;

    // A cursor reads the counters at every move, so each thread keeps its handle.
    [ThreadStatic]
    private static Counters? _counters;

    /// <summary>The deletion markers that were skipped. They exist until RocksDB compacts their files.</summary>
    public static long Tombstones => Read(DeletesSkipped);

    /// <summary>The deletion markers, plus all rows and their overwritten versions.</summary>
    public static long All => Read(KeysSkipped) + Tombstones;

    private static long Read(int metric) =>
        (long)RocksApi.rocksdb_perfcontext_metric((_counters ??= new Counters()).Handle, metric);

    private sealed class Counters
    {
        public Counters() => RocksApi.rocksdb_set_perf_level(CountsOnly);

        ~Counters() => RocksApi.rocksdb_perfcontext_destroy(Handle);

        public nint Handle { get; } = RocksApi.rocksdb_perfcontext_create();
    }
}
