namespace RaftCluster.StateMachine;

/// <summary>A store's statistics, for metrics. Collecting them reads no files.</summary>
public sealed record StoreStatistics
{
    public static StoreStatistics None { get; } = new();

    public IReadOnlyList<FamilyStatistics> Families { get; init; } = [];

    /// <summary>About how many bytes flushes have written since the folder was opened.</summary>
    public long FlushedBytes { get; init; }

    /// <summary>The same for flushes and compactions together.</summary>
    public long WrittenBytes { get; init; }

    public long RunningCompactions { get; init; }

    public long RunningFlushes { get; init; }

    /// <summary>Whether writes are stalled until a flush or a compaction finishes.</summary>
    public bool IsWriteStopped { get; init; }

    /// <summary>The rate in bytes per second to which writes are throttled; 0 if they are not.</summary>
    public long DelayedWriteRate { get; init; }

    /// <summary>How often writes were slowed down, since the folder was opened.</summary>
    public long WriteDelays { get; init; }

    /// <summary>How often writes were stopped, since the folder was opened.</summary>
    public long WriteStops { get; init; }

    public long BlockCacheBytes { get; init; }

    public long BlockCacheCapacity { get; init; }

    public long WrittenRowBytes { get; init; }

    /// <summary>Bytes of memory for indexes and filters outside the cache.</summary>
    public long TableReaderBytes { get; init; }

    /// <summary>The number of background failures since the folder was opened.</summary>
    public long BackgroundErrors { get; init; }

    public long StoredOutcomes { get; init; }

    public long StoredOutcomeBytes { get; init; }

    /// <summary>How many range deletes have rows that are not moved into history yet.</summary>
    public long UnsettledRanges { get; init; }
}

/// <summary>The statistics of one column family.</summary>
/// <param name="MemoryBytes">The bytes in its memtables.</param>
/// <param name="Keys">About how many keys it has.</param>
/// <param name="NewestFiles">The number of level 0 files, each of which a lookup must check.</param>
/// <param name="PendingCompactionBytes">The estimated bytes that compactions have yet to rewrite.</param>
public sealed record FamilyStatistics(
    string Name,
    long FileBytes,
    long MemoryBytes,
    long Keys,
    long NewestFiles,
    long PendingCompactionBytes
);
