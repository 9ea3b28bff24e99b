using System.Collections.Concurrent;

namespace RaftCluster.Node.Api;

/// <summary>
/// How long a request may still wait. Its token source is lent from a pool: a new one with a timer for each request
/// is the largest single allocation of a small read.
/// </summary>
internal readonly struct Deadline : IDisposable
{
    private const int Kept = 1024;

    private static readonly ConcurrentQueue<CancellationTokenSource> _pool = new();

    private readonly CancellationTokenSource _source;
    private readonly TimeProvider _time;
    private readonly long _begun;
    private readonly TimeSpan _wait;

    private Deadline(CancellationTokenSource source, TimeProvider time, TimeSpan wait) =>
        (_source, _time, _begun, _wait) = (source, time, time.GetTimestamp(), wait);

    /// <summary>Starts to wait.</summary>
    public static Deadline Start(TimeSpan wait, TimeProvider time)
    {
        if (!ReferenceEquals(time, TimeProvider.System))
        {
            return new Deadline(new CancellationTokenSource(wait, time), time, wait);
        }

        if (!_pool.TryDequeue(out var source))
        {
            source = new CancellationTokenSource();
        }

        source.CancelAfter(wait);
        return new Deadline(source, time, wait);
    }

    /// <summary>Cancelled when the time is over.</summary>
    public CancellationToken Token => _source.Token;

    /// <summary>Lets the time be over when something else is, until the result is disposed: before this is.</summary>
    public CancellationTokenRegistration EndWith(CancellationToken other) =>
        other.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);

    /// <summary>Whether the time is over.</summary>
    public bool IsOver => _source.IsCancellationRequested;

    /// <summary>What is left of the time; never negative.</summary>
    public TimeSpan Left => _wait - _time.GetElapsedTime(_begun) is { Ticks: > 0 } left ? left : TimeSpan.Zero;

    /// <summary>
    /// What the leader gets of it. It must give up first: its answer says what became of a write, ours could only say unknown.
    /// In whole tenths of a second where it is long, so that requests which came together can share a limit there.
    /// </summary>
    public TimeSpan LeftForLeader
    {
        get
        {
            var ticks = Left.Ticks;
            ticks -= Math.Min(ticks / 5, TimeSpan.TicksPerSecond / 4);
            return TimeSpan.FromTicks(ticks < TimeSpan.TicksPerSecond ? ticks : ticks - (ticks % (TimeSpan.TicksPerSecond / 10)));
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        // Only a source whose timer is certainly stopped goes back: another's time must not run out by our clock.
        if (ReferenceEquals(_time, TimeProvider.System) && _pool.Count < Kept && _source.TryReset())
        {
            _pool.Enqueue(_source);
        }
        else
        {
            _source.Dispose();
        }
    }
}
