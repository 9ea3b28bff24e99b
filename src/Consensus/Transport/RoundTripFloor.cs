using System.Diagnostics;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Estimates a connection's round trip as the duration of its shortest call in the last few seconds. Load delays only
/// some calls, and distance delays all. So the minimum tells a distant node from a busy one, as <see cref="Pacing"/>
/// needs.
/// </summary>
internal sealed class RoundTripFloor
{
    /// <summary>A sample counts for the rest of its period, and for the next one.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private long _periodStartedAt;

    // The shortest call of the current period, in ticks; long.MaxValue before the first sample.
    private long _periodMinimum = long.MaxValue;

    // The shortest call of the current period and the one before it.
    private long _floorTicks;

    /// <summary>The duration; zero before the first sample.</summary>
    public TimeSpan Value => TimeSpan.FromTicks(Volatile.Read(ref _floorTicks));

    /// <summary>Records a call by the <see cref="Stopwatch"/> timestamps of its start and its end.</summary>
    public void Add(long startedAt, long endedAt)
    {
        var sample = Stopwatch.GetElapsedTime(startedAt, endedAt).Ticks;
        lock (_gate)
        {
            var floor = _floorTicks;
            if (_periodMinimum == long.MaxValue || Stopwatch.GetElapsedTime(_periodStartedAt, endedAt) > _period)
            {
                // Start a new period. Of the older samples, only those of the period that has just ended still count.
                floor = _periodMinimum;
                _periodMinimum = sample;
                _periodStartedAt = endedAt;
            }

            _periodMinimum = Math.Min(_periodMinimum, sample);
            Volatile.Write(ref _floorTicks, Math.Min(floor, sample));
        }
    }
}
