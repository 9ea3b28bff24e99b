using System.Collections.Concurrent;

namespace RaftCluster.Node.Api;

/// <summary>
/// The time that a request may still wait, with a cancellation token for it. The token source comes from a pool,
/// because a new one with a timer would be the largest single allocation of a small read.
/// </summary>
internal readonly struct Deadline : IDisposable
{
    private const int MaxPooled = 1024;

    private static readonly ConcurrentQueue<CancellationTokenSource> _pool = new();

    private readonly CancellationTokenSource _source;
    private readonly TimeProvider _time;
    private readonly long _startedAt;
    private readonly TimeSpan _wait;
    private readonly CancellationTokenRegistration _onWithdrawal;

    private Deadline(CancellationTokenSource source, TimeProvider time, TimeSpan wait, CancellationToken withdrawn)
    {
        _source = source;
        _time = time;
        _startedAt = time.GetTimestamp();
        _wait = wait;

        // Each request continues on a thread of its own, because one may block on the stalled disk.
        _onWithdrawal = withdrawn.UnsafeRegister(
            static source =>
                BackgroundTasks.Forget("withdrawal", OnFailure.Log, ((CancellationTokenSource)source!).CancelAsync()),
            source
        );
    }

    public static Deadline Start(TimeSpan wait, TimeProvider time) => StartUntil(wait, time, CancellationToken.None);

    /// <summary>Starts a deadline that also expires when the node withdraws, so that its client moves on.</summary>
    public static Deadline Start(TimeSpan wait, NodeServices node) =>
        StartUntil(wait, node.Time, node.Consensus.Withdrawn);

    public static Deadline StartUntil(TimeSpan wait, TimeProvider time, CancellationToken withdrawn)
    {
        // The pooled sources run on the system's clock, so a simulated clock needs a source of its own.
        if (!ReferenceEquals(time, TimeProvider.System))
        {
            return new Deadline(new CancellationTokenSource(wait, time), time, wait, withdrawn);
        }

        if (!_pool.TryDequeue(out var source))
        {
            source = new CancellationTokenSource();
        }

        source.CancelAfter(wait);
        return new Deadline(source, time, wait, withdrawn);
    }

    /// <summary>Cancelled when the deadline expires.</summary>
    public CancellationToken Token => _source.Token;

    /// <summary>
    /// Makes the deadline expire when <paramref name="other"/> is cancelled. Dispose the result before the deadline.
    /// </summary>
    public CancellationTokenRegistration ExpireWith(CancellationToken other) =>
        other.UnsafeRegister(static source => ((CancellationTokenSource)source!).Cancel(), _source);

    public bool IsExpired => _source.IsCancellationRequested;

    /// <summary>The remaining time; never negative.</summary>
    public TimeSpan Remaining => _wait - _time.GetElapsedTime(_startedAt) is { Ticks: > 0 } left ? left : TimeSpan.Zero;

    /// <summary>
    /// The timeout for a request that is forwarded to the leader. It is shorter than <see cref="Remaining"/>, so that
    /// the leader times out first: its response gives the outcome of a write, while this node could only say unknown. A
    /// long timeout is rounded down to tenths of a second, so that requests which arrived together can share a timer on
    /// the leader.
    /// </summary>
    public TimeSpan RemainingForLeader
    {
        get
        {
            var ticks = Remaining.Ticks;
            // The margin is a fifth of the time, and at most a quarter of a second.
            ticks -= Math.Min(ticks / 5, TimeSpan.TicksPerSecond / 4);
            return TimeSpan.FromTicks(
                ticks < TimeSpan.TicksPerSecond ? ticks : ticks - (ticks % (TimeSpan.TicksPerSecond / 10))
            );
        }
    }

    public void Dispose()
    {
        _onWithdrawal.Dispose();

        // Reuse only a source whose timer has certainly stopped, or it could cancel the next request.
        if (ReferenceEquals(_time, TimeProvider.System) && _pool.Count < MaxPooled && _source.TryReset())
        {
            _pool.Enqueue(_source);
        }
        else
        {
            _source.Dispose();
        }
    }
}
