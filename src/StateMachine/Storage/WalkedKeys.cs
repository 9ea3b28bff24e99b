using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// What the cursors of the current thread have passed so far. The difference of two looks is the cost of the reads
/// between them, with the keys that no reader sees. It differs between nodes, so applying must never depend on it.
/// </summary>
public static class WalkedKeys
{
    // The numbers of RocksDB's c.h.
    private const int CountsOnly = 2;
    private const int KeysSkipped = 10;
    private const int DeletesSkipped = 11;

    /// <summary>The marks of deleted keys, which stay until the store has merged its files.</summary>
    public static long Tombstones => Read(DeletesSkipped);

    /// <summary>Those, and all rows and their overwritten versions.</summary>
    public static long All => Read(KeysSkipped) + Tombstones;

    private static long Read(int metric)
    {
        RocksApi.rocksdb_set_perf_level(CountsOnly);
        var context = RocksApi.rocksdb_perfcontext_create();
        var count = RocksApi.rocksdb_perfcontext_metric(context, metric);
        RocksApi.rocksdb_perfcontext_destroy(context);
        return (long)count;
    }
}
