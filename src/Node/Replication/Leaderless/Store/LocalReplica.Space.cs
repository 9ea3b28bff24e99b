using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The garbage that a replica's writes have left in its files since it was opened.</summary>
/// <remarks>
/// For example, overwriting a record of 1,000 bytes with one of 700 adds about 1,000 to <c>Replaced</c>, and 300 to
/// <c>Shrunk</c>. RocksDB eventually discards overwritten records by itself, so <c>Replaced</c> matters only on a low
/// disk, which can't wait for that.
/// </remarks>
/// <param name="Replaced">The bytes of records that were replaced or removed.</param>
/// <param name="Shrunk">The bytes by which records became shorter, or vanished.</param>
/// <param name="Removed">How many keys were removed.</param>
/// <param name="Drops">How many tables were dropped.</param>
internal readonly record struct Garbage(long Replaced, long Shrunk, long Removed, long Drops);

/// <content>
/// Bounds the replica's disk space. It truncates the write-ahead log (<c>_log</c>) once RocksDB (<c>_store</c>) has the
/// rows in its files. It also counts the garbage in those files, by which <see cref="SpaceReclaimer"/> decides when to
/// rewrite them.
/// </content>
internal sealed partial class LocalReplica
{
    /// <summary>How large the log may grow before the store is flushed and the log is truncated.</summary>
    private const long MaxLogBytes = 32 << 20;

    /// <summary>The background truncation and <see cref="SpaceReclaimer"/> may both flush and truncate.</summary>
    private readonly Lock _truncateGate = new();

    // Only the writer thread changes these counters, so they need no lock. Other threads read them through Garbage.
    private long _replacedBytes;
    private long _shrunkBytes;
    private long _removedKeys;
    private long _drops;

    /// <summary>The garbage that its writes have left.</summary>
    public Garbage Garbage =>
        new(
            Volatile.Read(ref _replacedBytes),
            Volatile.Read(ref _shrunkBytes),
            Volatile.Read(ref _removedKeys),
            Volatile.Read(ref _drops)
        );

    /// <summary>The store, only for managing its disk space. Writing rows to it would bypass the log.</summary>
    public ReplicaStore FileStore => _store;

    /// <summary>Flushes the store, and truncates the log up to what was flushed.</summary>
    public void FlushAndTruncateLog()
    {
        try
        {
            lock (_truncateGate)
            {
                // Persisted is the last log entry that is in the store's files. A crash replays only the later ones.
                _store.Flush();
                _log.DropBefore(_store.Persisted + 1);
            }
        }
        catch (StorageException failed)
        {
            // This ends the process.
            _onFailure(failed);
        }
    }

    /// <summary>Starts a truncation in the background, unless the last one (<c>_truncating</c>) still runs.</summary>
    private void TruncateLogIfLong()
    {
        if (_truncating.IsCompleted && _log.BytesFrom(_log.FirstIndex) > MaxLogBytes)
        {
            _truncating = BackgroundTasks.WatchAsync(
                "leaderless log compaction",
                OnFailure.EndNode,
                Task.Run(FlushAndTruncateLog)
            );
        }
    }

    /// <summary>
    /// Counts what a write leaves behind. <paramref name="stored"/> is empty for a new row, which leaves nothing, and
    /// <paramref name="next"/> is empty for a removal.
    /// </summary>
    private void CountGarbage(byte[] storageKey, ReadOnlyMemory<byte> stored, ReadOnlyMemory<byte> next)
    {
        if (stored.IsEmpty)
        {
            return;
        }

        var oldBytes = storageKey.Length + stored.Length;
        _replacedBytes += oldBytes;
        if (next.IsEmpty)
        {
            _shrunkBytes += oldBytes;
            _removedKeys++;
        }
        else
        {
            _shrunkBytes += Math.Max(0, stored.Length - next.Length);
        }
    }
}
