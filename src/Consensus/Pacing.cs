using System.Diagnostics;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Decides when a sender may send its next message to another node, while earlier ones await their responses. Waiting
/// saves CPU time, because the next message then carries all that has gathered, but it costs up to a round trip. So
/// messages overlap as far as a round trip takes longer than the CPU time of a message.
/// </summary>
/// <remarks>
/// For example, with a round trip of 0.3 ms, one message is in flight at a time. With 2 ms, four leave at once, and
/// with 80 ms, 32. Further ones leave a gap, so that a burst does not use up the limit and leave later messages waiting
/// for a whole round trip.
/// </remarks>
internal static class Pacing
{
    /// <summary>The maximum number of messages in flight on any link.</summary>
    public const int MaxInFlight = 64;

    /// <summary>At most this many messages may be in flight without a gap between them.</summary>
    private const int MaxBurst = MaxInFlight / 2;

    /// <summary>Beyond the burst, the gap between two messages is the round trip divided by this.</summary>
    private const int GapsPerRoundTrip = 16;

    /// <summary>About the CPU time that the nodes spend on one entry or message, however little it carries.</summary>
    private static readonly TimeSpan _messageCost = TimeSpan.FromMicroseconds(500);

    private static readonly TimeSpan _minLongRoundTrip = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan _minGap = 2 * _messageCost;
    private static readonly TimeSpan _maxGap = TimeSpan.FromMilliseconds(10);

    /// <summary>Whether a round trip is so long that saving one is worth work that may be wasted.</summary>
    public static bool IsLong(TimeSpan roundTrip) => roundTrip >= _minLongRoundTrip;

    /// <summary>
    /// How long the next message must wait. Zero means that it may leave now, and null that it must wait for a
    /// response.
    /// </summary>
    public static TimeSpan? Delay(TimeSpan roundTrip, int inFlight, TimeSpan sinceLastSent)
    {
        var depth = (int)Math.Clamp(DepthOf(roundTrip), 1, MaxInFlight);
        if (inFlight >= Math.Min((2 * depth) - 1, MaxInFlight))
        {
            return null;
        }

        var gap = Math.Clamp(roundTrip.Ticks / GapsPerRoundTrip, _minGap.Ticks, _maxGap.Ticks);
        return TimeSpan.FromTicks(inFlight < Math.Min(depth, MaxBurst) ? 0 : Math.Max(0, gap - sinceLastSent.Ticks));
    }

    /// <summary>
    /// Whether a leader may append the waiting writes while earlier entries are in flight. While few are, each write
    /// leaves at once. Beyond that, an entry must carry its share of all writes. That spreads the entries over the
    /// round trip without a timer, and lets them grow with the load.
    /// </summary>
    /// <remarks>For example, 60 clients at a round trip of 3 ms get about 6 entries of 10 writes.</remarks>
    public static bool IsEntryDue(TimeSpan roundTrip, int entriesInFlight, int writesInFlight, int writesWaiting)
    {
        var depth = DepthOf(roundTrip);
        return entriesInFlight + 1 <= depth / 2 || writesWaiting * depth > writesInFlight + writesWaiting;
    }

    /// <summary>How many messages the nodes can handle during a round trip.</summary>
    private static double DepthOf(TimeSpan roundTrip) => roundTrip / _messageCost;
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
