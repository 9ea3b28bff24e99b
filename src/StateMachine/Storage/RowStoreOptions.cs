namespace RaftCluster.StateMachine.Storage;

/// <summary>How much memory and how many threads a store may use.</summary>
public sealed record RowStoreOptions
{
    private const long Mebibyte = 1 << 20;

    /// <summary>
    /// The most bytes of row data kept in memory for reads. The default is an eighth of the memory that the process may
    /// use, and at most 256 MiB.
    /// </summary>
    public long BlockCacheBytes { get; init; } = MemoryPlan.OfProcess.RowCache;

    /// <summary>
    /// The most bytes of changes that one entry holds in memory, and the most bytes of its values and answers; 16 MiB
    /// by default. An entry that needs more goes through files.
    /// </summary>
    public long EntryBytes { get; init; } = 16 * Mebibyte;

    /// <summary>
    /// The bytes of changes gathered in memory before they are written out; 16 MiB by default. What was not written out when
    /// the process ended is applied from the log again: the more, the longer a start takes.
    /// </summary>
    public long WriteBufferBytes { get; init; } = 16 * Mebibyte;

    /// <summary>The most background threads that write out and compact; 2 by default.</summary>
    public int BackgroundJobs { get; init; } = 2;

    /// <summary>The most files held open; -1, the default, for all of them, which is fastest.</summary>
    public int MaximumOpenFiles { get; init; } = -1;

    /// <summary>So many changes make a run of the count index. A count reads up to twice as many.</summary>
    internal int CountRunChanges { get; init; } = 2048;

    /// <summary>The length of a block of the count index. A count reads two of each run.</summary>
    internal int CountBlockBytes { get; init; } = 2048;

    /// <summary>After so many later rows, a walk at an old revision asks the count index for its next key.</summary>
    internal int StepsBeforeSkip { get; init; } = 128;

    /// <summary>False when a test decides at which moments the count index follows.</summary>
    internal bool IndexesInBackground { get; init; } = true;

    /// <summary>Called after each step of an entry's journal, so that tests can interrupt it.</summary>
    internal Action<Database>? AfterJournalStep { get; init; }
}
