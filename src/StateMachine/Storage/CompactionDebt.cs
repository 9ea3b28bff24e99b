using System.Globalization;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Tells whether RocksDB's flushes and compactions have fallen behind, and slows background work down meanwhile. If
/// they fall further behind, RocksDB delays every writer alike, and clients' writes wait for seconds.
/// </summary>
internal sealed class CompactionDebt(RocksFolder rocks, SpaceLimit space, RowStoreOptions options)
{
    /// <summary>RocksDB starts a compaction when a family has this many files in level 0.</summary>
    public const int FilesToCompact = 12;

    /// <summary>RocksDB delays writes from this many files on.</summary>
    public const int FilesToDelay = 20;

    /// <summary>RocksDB stops writes when a family has this many full memtables, and delays them at one less.</summary>
    public const int MemtablesToStop = 4;

    // The rest of the way to a delay is for the memtables that are full already, and for clients' writes.
    private const int HighFiles = FilesToCompact + 2;
    private const int HighMemtables = MemtablesToStop - 2;

    // Half of the estimate at which RocksDB delays writes by default.
    private const ulong HighPendingBytes = 32UL << 30;

    // Background work never stops entirely, or clients that keep the debt high would make the history grow for ever.
    // Each further degree halves this rate, so that the work also yields to compactions that are very slow.
    private const int BytesPerSecondInDebt = 512 << 10;
    private const int MaxDegree = 5;

    private volatile bool _isAbandoned;

    /// <summary>Whether RocksDB is close to delaying writes.</summary>
    public bool IsHigh => MeasureDegree() > 0;

    /// <summary>Background work calls this after each write, while it holds no lock that an entry needs.</summary>
    /// <param name="written">The bytes of that write.</param>
    /// <param name="stop">Cancelled to end the pause.</param>
    public void PauseIfHigh(long written, CancellationToken stop)
    {
        if (MeasureDegree() is > 0 and var degree)
        {
            options.Pause(TimeSpan.FromSeconds((double)written / (BytesPerSecondInDebt >> (degree - 1))), stop);
        }
    }

    /// <summary>Called when compactions have stopped for good, so that nobody waits for them.</summary>
    public void Abandon() => _isAbandoned = true;

    /// <summary>0 while the debt is low. Otherwise 1, and one more for each further file in level 0.</summary>
    private int MeasureDegree()
    {
        var degree = 0;
        foreach (var family in _isAbandoned || !space.StallsWrites ? [] : rocks.Families)
        {
            var files = int.Parse(rocks.Property("rocksdb.num-files-at-level0", family), CultureInfo.InvariantCulture);
            var isOtherwiseHigh =
                rocks.Number("rocksdb.num-immutable-mem-table", family) >= HighMemtables
                || rocks.Number("rocksdb.estimate-pending-compaction-bytes", family) >= HighPendingBytes;
            degree = Math.Max(degree, Math.Max(files - HighFiles + 1, isOtherwiseHigh ? 1 : 0));
        }

        return Math.Min(degree, MaxDegree);
    }
}
