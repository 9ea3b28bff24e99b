using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Keeps this node's replica within the disk budget, and reclaims the space of dropped tables and removed rows by
/// having RocksDB rewrite its files.
/// </summary>
internal sealed class CopyRoom
{
    /// <summary>Less garbage than this is not worth reading all rows.</summary>
    private const long Least = 64 << 10;

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _pauseWhenLow = TimeSpan.FromSeconds(2);

    private readonly CopyParts _parts;

    // An earlier process may have left any amount of garbage, so the first check acts as if a table had been dropped.
    private Garbage _given = new(0, 0, 0, Drops: -1);
    private long _lookedAt;

    /// <summary>Registers the replica with the disk budget.</summary>
    public CopyRoom(CopyParts parts)
    {
        _parts = parts;
_lookedAt = parts.Time.GetTimestamp();
        parts.Options.Budget.Add(
            () => WhileOpen(static files => files.WorkingRoom),
            room => WhileOpen(files =>
            {
                files.Limit(room);
                return 0;
            }));
    }

    /// <summary>Whether it is time for <see cref="GiveBack(CancellationToken)"/>.</summary>
    public bool IsDue => _parts.Time.GetElapsedTime(_lookedAt) >= (_parts.Options.IsDiskLow() ? _pauseWhenLow : _pause);

    /// <summary>
    /// Reclaims space if enough was removed since the last time. It may take as long as rewriting all rows.
    /// </summary>
    public void GiveBack(CancellationToken stop) => _ = _parts.Options.Budget.TryGiveBack(() =>
    {
        var isWhole = GiveBack(_parts.Own.Open(), _parts.Options, stop);
        _lookedAt = _parts.Time.GetTimestamp();
        return isWhole;
    });

    private bool GiveBack(LocalCopy copy, LeaderlessOptions options, CancellationToken stop)
    {
        var garbage = copy.Garbage;
var isLow = options.IsDiskLow();
        // RocksDB eventually discards overwritten records by itself. Only a low disk can't wait for that.
        var gain = isLow ? garbage.Replaced - _given.Replaced : garbage.Shrunk - _given.Shrunk;
        var isWorthIt = garbage.Drops != _given.Drops
            || (gain >= Least && gain >= copy.Files.RawBytes / (isLow ? 32 : 4));
        if (!isWorthIt && garbage.Removed - _given.Removed < CopyStore.DenseRemovals)
        {
            return true;
        }

        if (!copy.Files.CanFlush(options.FreeBytes()))
        {
            return false;
        }

        copy.Cut();
        var isWhole = !isWorthIt || copy.Files.GiveBack(options.FreeBytes, isLow, stop);
        _given = isWorthIt && isWhole ? garbage : _given with { Removed = garbage.Removed };
        return isWhole;
    }

    private long WhileOpen(Func<CopyStore, long> ask)
    {
        try
        {
            return _parts.Own.Current is { } copy ? ask(copy.Files) : 0;
        }
        catch (ObjectDisposedException)
        {
            // The node is stopping, and its disk budget still polls for a moment.
            return 0;
        }
    }
}
