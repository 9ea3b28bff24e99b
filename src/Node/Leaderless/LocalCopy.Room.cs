using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>What a copy's writes have left behind in its files since it was opened.</summary>
/// <param name="Replaced">The bytes of records that were replaced or removed.</param>
/// <param name="Shrunk">The bytes by which records became shorter.</param>
/// <param name="Removed">How many keys were removed.</param>
/// <param name="Drops">How many tables were dropped.</param>
internal readonly record struct Garbage(long Replaced, long Shrunk, long Removed, long Drops);

/// <content>The room that log and store take.</content>
internal sealed partial class LocalCopy
{
    /// <summary>By how much the log may grow before the store is written out and the log is cut behind it.</summary>
    private const long LongestLog = 32 << 20;

    private readonly Lock _cutGate = new();
    private long _replaced;
    private long _shrunk;
    private long _removed;
    private long _drops;

    /// <summary>What its writes have left behind.</summary>
    public Garbage Garbage => new(
        Volatile.Read(ref _replaced), Volatile.Read(ref _shrunk), Volatile.Read(ref _removed),
        Volatile.Read(ref _drops));

    /// <summary>The store, for who looks after its room. Rows are written through this copy alone.</summary>
    public CopyStore Files => _store;

    /// <summary>Writes the store out, and cuts the log behind it.</summary>
    public void Cut()
    {
        try
        {
            lock (_cutGate)
            {
                _store.Flush();
                _log.DropBefore(_store.Persisted + 1);
            }
        }
        catch (StorageException failed)
        {
            _failed(failed);
        }
    }

    private void CutWhenLong()
    {
        if (_cutting.IsCompleted && _log.BytesFrom(_log.FirstIndex) > LongestLog)
        {
            _cutting = BackgroundTasks.WatchAsync("leaderless log compaction", OnFailure.EndNode, Task.Run(Cut));
        }
    }

    private void Count(byte[] place, ReadOnlyMemory<byte> kept, ReadOnlyMemory<byte> next)
    {
        if (!kept.IsEmpty)
        {
            _replaced += place.Length + kept.Length;
            _shrunk += next.IsEmpty ? place.Length + kept.Length : Math.Max(0, kept.Length - next.Length);
            _removed += next.IsEmpty ? 1 : 0;
        }
    }
}
