using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Keeps this node's replica within the disk budget, and reclaims the space of dropped tables and removed rows by
/// having RocksDB rewrite its files.
/// </summary>
internal sealed class SpaceReclaimer
{
    /// <summary>Less garbage than this is not worth reading all rows.</summary>
    private const long MinGarbageBytes = 64 << 10;

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _pauseWhenLow = TimeSpan.FromSeconds(2);

    private readonly LeaderlessServices _services;

    // An earlier process may have left any amount of garbage, so the first check acts as if a table had been dropped.
    private Garbage _garbageAtLastReclaim = new(0, 0, 0, Drops: -1);
    private long _checkedAt;

    /// <summary>Registers the replica with the disk budget.</summary>
    public SpaceReclaimer(LeaderlessServices services)
    {
        _services = services;
        _checkedAt = services.Time.GetTimestamp();
        services.Options.Budget.Add(
            () => WhileOpen(static files => files.WorkingSpace),
            freeBytes =>
                WhileOpen(files =>
                {
                    files.SetAvailableSpace(freeBytes);
                    return 0;
                })
        );
    }

    /// <summary>Whether it is time for <see cref="Reclaim(CancellationToken)"/>.</summary>
    public bool IsDue =>
        _services.Time.GetElapsedTime(_checkedAt) >= (_services.Options.IsDiskLow() ? _pauseWhenLow : _pause);

    /// <summary>
    /// Reclaims space if enough was removed since the last time. It may take as long as rewriting all rows.
    /// </summary>
    public void Reclaim(CancellationToken stop) =>
        _ = _services.Options.Budget.TryReclaim(() =>
        {
            var isFinished = Reclaim(_services.Local.Open(), _services.Options, stop);
            _checkedAt = _services.Time.GetTimestamp();
            return isFinished;
        });

    /// <summary>
    /// Rewrites files if enough garbage has accumulated, or only flushes if many keys were removed. Returns false if it
    /// lacked the free space to finish.
    /// </summary>
    private bool Reclaim(LocalReplica replica, LeaderlessOptions options, CancellationToken stop)
    {
        var garbage = replica.Garbage;
        var isLow = options.IsDiskLow();
        // RocksDB eventually discards overwritten records by itself. Only a low disk can't wait for that.
        var gain = isLow
            ? garbage.Replaced - _garbageAtLastReclaim.Replaced
            : garbage.Shrunk - _garbageAtLastReclaim.Shrunk;
        // A rewrite pays off after a drop, or if it frees a quarter of the store; on a low disk, a thirty-second.
        var isWorthIt =
            garbage.Drops != _garbageAtLastReclaim.Drops
            || (gain >= MinGarbageBytes && gain >= replica.FileStore.RawBytes / (isLow ? 32 : 4));
        if (!isWorthIt && garbage.Removed - _garbageAtLastReclaim.Removed < ReplicaStore.DenseRemovals)
        {
            return true;
        }

        if (!replica.FileStore.CanFlush(options.FreeBytes()))
        {
            return false;
        }

        replica.FlushAndTruncateLog();
        var isFinished = !isWorthIt || replica.FileStore.ReclaimSpace(options.FreeBytes, isLow, stop);
        _garbageAtLastReclaim =
            isWorthIt && isFinished ? garbage : _garbageAtLastReclaim with { Removed = garbage.Removed };
        return isFinished;
    }

    /// <summary>Queries the replica's store; 0 if it is not open.</summary>
    private long WhileOpen(Func<ReplicaStore, long> query)
    {
        try
        {
            return _services.Local.Current is { } replica ? query(replica.FileStore) : 0;
        }
        catch (ObjectDisposedException)
        {
            // The node is stopping, and its disk budget still polls for a moment.
            return 0;
        }
    }
}
