namespace RaftCluster.Node.Consensus.Log;

/// <summary>Counts a log's syncs, and keeps the durations of the last few.</summary>
public sealed class SyncTimes
{
    private const int Kept = 5;

    private readonly long[] _ticks = new long[Kept];
    private long _count;

    public long Count => Volatile.Read(ref _count);

    /// <summary>The median duration, in which missing syncs count as instant.</summary>
    public TimeSpan Median
    {
        get
        {
            Span<long> sorted = stackalloc long[Kept];
            _ticks.CopyTo(sorted);
            sorted.Sort();
            return TimeSpan.FromTicks(sorted[Kept / 2]);
        }
    }

    /// <summary>Only the thread that writes the log may call this.</summary>
    internal void Add(TimeSpan took)
    {
        _ticks[_count % Kept] = took.Ticks;
        Volatile.Write(ref _count, _count + 1);
    }
}
