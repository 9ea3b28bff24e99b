using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>The garbage that a replica's writes have left in its files since it was opened.</summary>
/// <param name="Replaced">The bytes of records that were replaced or removed.</param>
/// <param name="Shrunk">The bytes by which records became shorter.</param>
/// <param name="Removed">How many keys were removed.</param>
/// <param name="Drops">How many tables were dropped.</param>
internal readonly record struct Garbage(long Replaced, long Shrunk, long Removed, long Drops);

/// <content>
/// Truncating the log, and counting the garbage in the store, by which <see cref="SpaceReclaimer"/> decides when to
/// rewrite its files.
/// </content>
internal sealed partial class LocalReplica
{
    /// <summary>How large the log may grow before the store is flushed and the log is truncated.</summary>
    private const long MaxLogBytes = 32 << 20;

    private readonly Lock _truncateGate = new();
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

    /// <summary>The store, for managing its disk space. Rows must only be written through this class.</summary>
    public ReplicaStore FileStore => _store;

    /// <summary>Flushes the store, and truncates the log up to what was flushed.</summary>
    public void FlushAndTruncateLog()
    {
        try
        {
            lock (_truncateGate)
            {
                _store.Flush();
                _log.DropBefore(_store.Persisted + 1);
            }
        }
        catch (StorageException failed)
        {
            _onFailure(failed);
        }
    }

    /// <summary>Starts a truncation in the background, unless one is still running.</summary>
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
        if (!stored.IsEmpty)
        {
            _replacedBytes += storageKey.Length + stored.Length;
            _shrunkBytes += next.IsEmpty ? storageKey.Length + stored.Length : Math.Max(0, stored.Length - next.Length);
            _removedKeys += next.IsEmpty ? 1 : 0;
        }
    }
}
