using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Keeps this node's replica within the disk budget, and reclaims the space of dropped tables and removed rows by
/// having RocksDB rewrite its files. <c>ReplicaMaintenance</c> runs one <c>Reclaim</c> at a time, when <c>IsDue</c>.
/// </summary>
/// <remarks>
/// The replica counts the garbage that its writes leave. Depending on how far those counters have grown, a check does
/// one of three things:
/// <list type="bullet">
/// <item>A table was dropped, or many bytes can be freed: it flushes the store, and rewrites the files.</item>
/// <item>Only many keys were removed: it just flushes. Each such key leaves a deletion marker, which slows scans, and
/// RocksDB clears those by itself once they are in a file.</item>
/// <item>Otherwise it does nothing.</item>
/// </list>
/// </remarks>
internal sealed class SpaceReclaimer
{
    /// <summary>Less garbage than this is not worth reading all rows.</summary>
    private const long MinGarbageBytes = 64 << 10;

    // A rewrite must free a quarter of the store; on a low disk, a thirty-second.
    private const int GainDivisor = 4;
    private const int GainDivisorWhenLow = 32;

    /// <summary>
    /// Differs from any real count of dropped tables, so that the first check rewrites the files as after a drop. The
    /// counters restart with the process, and an earlier one may have left any garbage.
    /// </summary>
    private const long UnknownDrops = -1;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _intervalWhenLow = TimeSpan.FromSeconds(2);

    private readonly LeaderlessServices _services;

    /// <summary>The replica's garbage counters, which only grow, as of the last rewrite.</summary>
    private Garbage _garbageAtLastReclaim = new(Replaced: 0, Shrunk: 0, Removed: 0, Drops: UnknownDrops);
    private long _checkedAt;

    /// <summary>
    /// Registers the replica with the disk budget, which asks how much working space the store needs, and tells it how
    /// much is free.
    /// </summary>
    public SpaceReclaimer(LeaderlessServices services)
    {
        _services = services;
        _checkedAt = services.Time.GetTimestamp();
        services.Options.Budget.Add(
            working: () => WhileOpen(static store => store.WorkingSpace),
            limit: freeBytes =>
                WhileOpen(store =>
                {
                    store.SetAvailableSpace(freeBytes);
                    return 0; // WhileOpen needs a result, which is ignored.
                })
        );
    }

    public bool IsDue =>
        _services.Time.GetElapsedTime(_checkedAt) >= (_services.Options.IsDiskLow() ? _intervalWhenLow : _interval);

    /// <summary>
    /// Reclaims space if enough was removed since the last time. It may take as long as rewriting all rows. It does
    /// nothing while the node's other store is reclaiming, because each assumes that it may use all free space.
    /// </summary>
    public void Reclaim(CancellationToken stop) =>
        _ = _services.Options.Budget.TryReclaim(() =>
        {
            var isFinished = ReclaimIfWorthIt(_services.Local.Open(), _services.Options, stop);
            _checkedAt = _services.Time.GetTimestamp();
            return isFinished;
        });

    /// <summary>
    /// Rewrites files if enough garbage has accumulated, or only flushes if many keys were removed. Returns false if it
    /// lacked the free space to finish.
    /// </summary>
    private bool ReclaimIfWorthIt(LocalReplica replica, LeaderlessOptions options, CancellationToken stop)
    {
        var garbage = replica.Garbage;
        var isLow = options.IsDiskLow();
        var shouldRewrite = IsWorthRewriting(replica, garbage, isLow);
        var hasManyMarkers = garbage.Removed - _garbageAtLastReclaim.Removed >= ReplicaStore.DenseRemovals;
        if (!shouldRewrite && !hasManyMarkers)
        {
            return true;
        }

        // A flush that hits a full disk is fatal to the store.
        if (!replica.Files.Store.CanFlush(options.FreeBytes()) || !replica.Files.FlushAndTruncateLog())
        {
            return false;
        }

        // The flush has dealt only with the removed keys. The other garbage counts until a rewrite has finished.
        var afterFlush = _garbageAtLastReclaim with
        {
            Removed = garbage.Removed,
        };
        if (!shouldRewrite)
        {
            _garbageAtLastReclaim = afterFlush;
            return true;
        }

        var isFinished = replica.Files.Store.ReclaimSpace(options.FreeBytes, isLow, stop);
        _garbageAtLastReclaim = isFinished ? garbage : afterFlush;
        return isFinished;
    }

    /// <summary>
    /// Whether a table was dropped since the last rewrite, or a rewrite would free enough of the store.
    /// </summary>
    private bool IsWorthRewriting(LocalReplica replica, Garbage garbage, bool isLow)
    {
        if (garbage.Drops != _garbageAtLastReclaim.Drops)
        {
            return true;
        }

        // Replaced counts the bytes of all overwritten or removed records, and Shrunk only the bytes by which records
        // became shorter or vanished. RocksDB eventually discards overwritten records by itself, so they count only on
        // a low disk, which can't wait for that.
        var gainBytes = isLow
            ? garbage.Replaced - _garbageAtLastReclaim.Replaced
            : garbage.Shrunk - _garbageAtLastReclaim.Shrunk;
        // RawBytes is the size of the store before compression, like the counters.
        var divisor = isLow ? GainDivisorWhenLow : GainDivisor;
        return gainBytes >= MinGarbageBytes && gainBytes >= replica.Files.Store.RawBytes / divisor;
    }

    /// <summary>Queries the replica's store; 0 if it is not open.</summary>
    private long WhileOpen(Func<ReplicaStore, long> query)
    {
        try
        {
            return _services.Local.Current is { } replica ? query(replica.Files.Store) : 0;
        }
        catch (ObjectDisposedException)
        {
            // The node is stopping, and its disk budget still polls for a moment.
            return 0;
        }
    }
}
