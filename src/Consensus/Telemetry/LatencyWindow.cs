namespace RaftCluster.Node.Consensus.Telemetry;

/// <summary>Keeps the last 1,024 durations of an operation, for their median, 99th percentile and maximum.</summary>
public sealed class LatencyWindow
{
    private const int Capacity = 1024;

    private readonly Lock _gate = new();
    private readonly long[] _ticks = new long[Capacity];
    private long _count;
    private long _countAtClear;

    public void Add(TimeSpan took)
    {
        lock (_gate)
        {
            _ticks[(_count++ - _countAtClear) % Capacity] = took.Ticks;
        }
    }

    /// <summary>Forgets the durations, and keeps their count.</summary>
    public void Clear()
    {
        lock (_gate)
        {
            _countAtClear = _count;
        }
    }

    /// <summary>The statistics of the recent durations; null when there are none.</summary>
    public Latency? Read()
    {
        long[] sorted;
        long count;
        lock (_gate)
        {
            count = _count;
            sorted = _ticks[..(int)Math.Min(count - _countAtClear, Capacity)];
        }

        if (sorted.Length == 0)
        {
            return null;
        }

        Array.Sort(sorted);
        return new Latency(count, At(sorted, 50), At(sorted, 99), TimeSpan.FromTicks(sorted[^1]));
    }

    private static TimeSpan At(long[] sorted, int percent) =>
        TimeSpan.FromTicks(sorted[(sorted.Length - 1) * percent / 100]);
}

/// <summary>Statistics of an operation's recent durations.</summary>
/// <param name="Count">How often it was done, since the node's start.</param>
/// <param name="High">The 99th percentile.</param>
public sealed record Latency(long Count, TimeSpan Median, TimeSpan High, TimeSpan MaxDuration);
