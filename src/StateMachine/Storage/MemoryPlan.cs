namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The memory budgets of a node, each a fraction of the limit of the managed heap. RocksDB's caches are native memory,
/// but they are deducted from that limit too, which leaves less for <see cref="Requests"/>. In a container the heap's
/// limit is three quarters of the container's; the last quarter is for code, stacks, sockets and write buffers. All
/// values are bytes, unless they are described as a number.
/// </summary>
/// <param name="Heap">The heap's size in bytes.</param>
public sealed record MemoryPlan(long Heap)
{
    private const long MiB = 1 << 20;

    /// <summary>The plan of this process. No other code reads the heap's size.</summary>
    public static MemoryPlan OfProcess { get; } = new(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);

    /// <summary>RocksDB's block cache for the replicated rows.</summary>
    public long RowCache => Math.Min(Heap / 8, 256 * MiB);

    /// <summary>The cache of recently written rows. Like the write buffers, it comes out of the last quarter.</summary>
    public long WrittenRows => Math.Min(Heap / 48, 256 * MiB);

    /// <summary>RocksDB's block cache for the tables without a leader.</summary>
    public long ReplicaCache => Math.Min(Heap / 16, 64 * MiB);

    /// <summary>The indexes and bounds of RocksDB's files.</summary>
    public long FileIndexes => Heap / 32;

    /// <summary>The definitions of all tables, as they are stored.</summary>
    public long Definitions => Heap / 32;

    /// <summary>The program's own objects.</summary>
    public long Program => Heap / 24;

    /// <summary>The newest events of the change feed, which an option sets.</summary>
    public long FeedBuffer { get; init; } = 16 * MiB;

    /// <summary>Proposing, replicating and applying entries. No request can reserve any of it.</summary>
    public long Consensus => Math.Min(Heap / 4, 1024 * MiB);

    /// <summary>The guards of all locks, which are part of what applying entries takes.</summary>
    public long Guards => Heap / 16;

    /// <summary>The deadlines of all leases, which only the leader tracks.</summary>
    public long Leases => Heap / 8;

    /// <summary>
    /// The rest, for all memory that grows with clients' requests. It is at most half of the heap, because the garbage
    /// collector needs free space in proportion to the live objects.
    /// </summary>
    public long Requests =>
        Math.Clamp(
            Heap - RowCache - ReplicaCache - FileIndexes - Definitions - Program - FeedBuffer - Consensus,
            Heap / 8,
            Heap / 2
        );

    /// <summary>
    /// The maximum number of values, names and brackets in one JSON body. Each takes 12 bytes when parsed, and all
    /// together may take 1/48 of the heap.
    /// </summary>
    public long JsonTokens => Heap / 48 / 12;

    /// <summary>The maximum bytes of the rows that one transaction puts.</summary>
    public long TransactionRows => Math.Clamp(Heap / 48, 8 * MiB, 64 * MiB);

    /// <summary>The maximum number of elements and members of a merged row: one for each 16 KiB of heap.</summary>
    public long MergedItems => Heap >> 14;

    /// <summary>
    /// The maximum number of tombstones that one pass of a tombstone sweep remembers, at eight bytes each.
    /// </summary>
    public long SweepMarks => Math.Min(Heap / 512, 8 * MiB);

    /// <summary>One sorted run of an index's entries. A build takes up to three times as much.</summary>
    public long IndexRun => Math.Min(Heap / 256, 4 * MiB);

    /// <summary>How far a connection from another node reads ahead.</summary>
    public long PeerReadAhead => Math.Clamp(Heap >> 12, 64 << 10, MiB);

    /// <summary>How far a client's connection reads ahead. All of them take at most an eighth of the heap.</summary>
    public long ClientReadAhead => Math.Clamp(Heap >> 18, 16 << 10, MiB);
}
