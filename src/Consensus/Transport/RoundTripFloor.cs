using System.Diagnostics;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// The shortest of a connection's recent calls. A busy machine or a queue delays only some calls, and distance delays
/// all, so the minimum tells a long link from a loaded one.
/// </summary>
internal sealed class RoundTripFloor
{
    /// <summary>A sample counts for the rest of its period, and for the next one.</summary>
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private long _periodStartedAt;
    private long _periodMinimum = long.MaxValue;
    private long _ticks;

    /// <summary>The duration; zero before the first sample.</summary>
    public TimeSpan Value => TimeSpan.FromTicks(Volatile.Read(ref _ticks));

    /// <summary>Records a call by the <see cref="Stopwatch"/> timestamps of its start and its end.</summary>
    public void Add(long startedAt, long endedAt)
    {
        var sample = Stopwatch.GetElapsedTime(startedAt, endedAt).Ticks;
        lock (_gate)
        {
            var floor = _ticks;
            if (_periodMinimum == long.MaxValue || Stopwatch.GetElapsedTime(_periodStartedAt, endedAt) > _period)
            {
                (floor, _periodMinimum, _periodStartedAt) = (_periodMinimum, sample, endedAt);
            }

            _periodMinimum = Math.Min(_periodMinimum, sample);
            Volatile.Write(ref _ticks, Math.Min(floor, sample));
        }
    }
}
