namespace RaftCluster.StateMachine.Storage;

/// <summary>How much memory and how many threads a store may use.</summary>
public sealed record RowStoreOptions
{
    private const long Mebibyte = 1 << 20;

    /// <summary>
    /// The maximum bytes of row data cached for reads. The default is an eighth of the memory that the process may use,
    /// and at most 256 MiB.
    /// </summary>
    public long BlockCacheBytes { get; init; } = MemoryPlan.OfProcess.RowCache;

    /// <summary>The maximum bytes of recently written rows that are kept for their next write or read.</summary>
    public long WrittenRowBytes { get; init; } = MemoryPlan.OfProcess.WrittenRows;

    /// <summary>
    /// The memory limit for one entry's changes, and separately for its values and responses; 16 MiB by default. An
    /// entry that needs more spills to files.
    /// </summary>
    public long EntryBytes { get; init; } = 16 * Mebibyte;

    /// <summary>
    /// The bytes of changes that are buffered in memory before a flush; 16 MiB by default. Unflushed changes are
    /// replayed from the log after a crash, so a larger buffer makes that start slower.
    /// </summary>
    public long WriteBufferBytes { get; init; } = 16 * Mebibyte;

    /// <summary>The maximum number of background threads for flushes and compactions; 2 by default.</summary>
    public int BackgroundJobs { get; init; } = 2;

    /// <summary>The maximum number of open files. The default, -1, keeps all open, which is fastest.</summary>
    public int MaximumOpenFiles { get; init; } = -1;

    /// <summary>How many files the process may open. A store that starts with more than half keeps half open.</summary>
    public static int FilesOfProcess { get; set; } = int.MaxValue;

    /// <summary>A scan that passes this many removed rows in one move has found a gap worth remembering.</summary>
    internal int MinGapSteps { get; init; } = 128;

    /// <summary>
    /// The number of changes in a new run of the count index. That index counts a range without reading its rows. Each
    /// run is a sorted list of the keys that a span of revisions added or removed. A count reads up to twice this many
    /// changes that no run has.
    /// </summary>
    internal int CountRunChanges { get; init; } = 2048;

    /// <summary>The bytes in a block of a run. A count reads two blocks of each run.</summary>
    internal int CountBlockBytes { get; init; } = 2048;

    /// <summary>
    /// After skipping this many newer rows, a scan at an old revision gets its next key from the count index.
    /// </summary>
    internal int StepsBeforeSkip { get; init; } = 128;

    /// <summary>The end of a lease with this many rows leaves them in place, hidden, until they are settled.</summary>
    internal long MinHiddenRows { get; init; } = 2048;

    /// <summary>So does the end of a lease whose rows have this many bytes.</summary>
    internal long MinHiddenBytes { get; init; } = 4 * Mebibyte;

    /// <summary>The budget of the <see cref="TombstoneCleanup"/>: what it may write, on average.</summary>
    internal long CleanupBytesPerSecond { get; init; } = 8 * Mebibyte;

    /// <summary>The clock of that budget.</summary>
    internal TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>False when a test controls when the count index is updated.</summary>
    internal bool IndexesInBackground { get; init; } = true;

    /// <summary>
    /// Called after each step of writing an entry that has spilled to a journal file, so that tests can interrupt it.
    /// </summary>
    internal Action<Database>? AfterJournalStep { get; init; }

    /// <summary>How background work waits for compactions.</summary>
    internal Action<TimeSpan, CancellationToken> Pause { get; init; } =
        static (duration, stop) => stop.WaitHandle.WaitOne(duration);
}
