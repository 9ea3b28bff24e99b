namespace RaftCluster.Node.Consensus.Log;

public sealed record SegmentedLogOptions
{
    public const int MinimumSegmentBytes = 8192;

    /// <summary>
    /// The size of a segment file, which is allocated when the file is created: 8 KiB to 1 GiB. Default 64 MiB. The
    /// first may be shorter.
    /// </summary>
    public int SegmentBytes { get; init; } = 64 << 20;

    /// <summary>
    /// How many bytes of recent entries stay in memory for followers and apply. Entries that are not synced stay in any
    /// case. Default 16 MiB.
    /// </summary>
    public long MemoryBytes { get; init; } = 16L << 20;

    /// <summary>
    /// After this much idleness, the log writes a mark that its last sync succeeded, so that damage to the last entries
    /// can be distinguished from a torn write. Default 5 ms; with <see cref="Timeout.InfiniteTimeSpan"/>, only at a
    /// clean stop.
    /// </summary>
    public TimeSpan MarkAfter { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>Whether the next segment is made ready in the background while this one fills. Default true.</summary>
    public bool PrepareAhead { get; init; } = true;

    /// <summary>
    /// Called with the duration of each sync of records, and the bytes written since the previous one; may be null.
    /// </summary>
    public Action<TimeSpan, long>? Synced { get; init; }

    /// <summary>The file that records how far the log was synced; null for none.</summary>
    internal SyncMarker? SyncMarker { get; init; }

    /// <summary>The number with which a new log begins. Segments before it are ignored.</summary>
    internal long FirstSequence { get; init; } = 1;

    internal void Check()
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(SegmentBytes, MinimumSegmentBytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(SegmentBytes, 1 << 30);
        ArgumentOutOfRangeException.ThrowIfNegative(MemoryBytes);
    }
}
