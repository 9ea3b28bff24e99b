using System.Diagnostics;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Decides when a sender may send its next message to another node, while earlier ones await their responses. On a
/// short link (a round trip below 10 ms), one message is in flight at a time, and the next one carries all that has
/// gathered meanwhile. On a long link that wait would cost up to a round trip, so several are in flight.
/// </summary>
/// <remarks>
/// For example, with a round trip of 80 ms, 32 messages leave at once. Further ones leave 5 ms apart, so that a burst
/// does not use up the limit of 64 and leave later messages waiting for a whole round trip.
/// </remarks>
internal static class Pacing
{
    /// <summary>The maximum number of messages in flight on a long link.</summary>
    public const int MaxInFlight = 64;

    /// <summary>This many messages may be in flight without a gap between them.</summary>
    private const int Burst = MaxInFlight / 2;

    /// <summary>Beyond the burst, the gap between two messages is the round trip divided by this.</summary>
    private const int GapsPerRoundTrip = 16;

    private static readonly TimeSpan _minLongRoundTrip = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan _maxGap = TimeSpan.FromMilliseconds(10);

    /// <summary>Whether messages overlap on a link with this round trip.</summary>
    public static bool IsLong(TimeSpan roundTrip) => roundTrip >= _minLongRoundTrip;

    /// <summary>
    /// How long the next message must wait. Zero means that it may leave now, and null that it must wait for a
    /// response.
    /// </summary>
    public static TimeSpan? Delay(TimeSpan roundTrip, int inFlight, TimeSpan sinceLastSent)
    {
        if (inFlight >= (IsLong(roundTrip) ? MaxInFlight : 1))
        {
            return null;
        }

        var gap = Math.Min(roundTrip.Ticks / GapsPerRoundTrip, _maxGap.Ticks);
        return TimeSpan.FromTicks(inFlight < Burst ? 0 : Math.Max(0, gap - sinceLastSent.Ticks));
    }
}

/// <summary>Counts messages in flight, and applies <see cref="Pacing"/>. The sender's lock guards it.</summary>
/// <param name="roundTrip">Returns the current round trip of the link.</param>
/// <param name="retry">Called, without the lock, when a message that had to leave a gap may be sent.</param>
internal sealed class Pacer(Func<TimeSpan> roundTrip, Action retry)
{
    private readonly Alarm _alarm = new(retry);
    private int _inFlight;
    private long _sentAt;

    /// <summary>
    /// Counts a message as in flight, if it may leave now. Otherwise the sender must try again, when <c>retry</c> is
    /// called or after its next <see cref="End"/>.
    /// </summary>
    public bool TryStart()
    {
        var delay =
            _inFlight == 0 ? TimeSpan.Zero : Pacing.Delay(roundTrip(), _inFlight, Stopwatch.GetElapsedTime(_sentAt));
        if (delay != TimeSpan.Zero)
        {
            _alarm.Set(delay);
            return false;
        }

        _inFlight++;
        _sentAt = Stopwatch.GetTimestamp();
        return true;
    }

    /// <summary>Records that a message has got its response, or has failed.</summary>
    public void End() => _inFlight--;
}

/// <summary>Calls an action on the thread pool after a short delay. It is set at most once at a time.</summary>
internal sealed class Alarm(Action action)
{
    private ITimer? _timer;
    private int _isSet;

    /// <summary>Sets it, unless it is set already or the delay is null.</summary>
    public void Set(TimeSpan? delay)
    {
        if (delay is not { } time || Interlocked.Exchange(ref _isSet, 1) == 1)
        {
            return;
        }

        // The timer outlives the request that sets it first, and must not inherit its trace context.
        using (ExecutionContext.SuppressFlow())
        {
            var never = Timeout.InfiniteTimeSpan;
            _timer ??= TimeProvider.System.CreateTimer(_ => Ring(), state: null, never, never);
        }

        // Timers count whole milliseconds.
        _timer.Change(TimeSpan.FromMilliseconds(Math.Ceiling(time.TotalMilliseconds)), Timeout.InfiniteTimeSpan);
    }

    private void Ring()
    {
        Interlocked.Exchange(ref _isSet, 0);
        action();
    }
}
