using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>The times of this node's writes: the clock's, but later than what they replace.</summary>
/// <param name="time">The cluster's clock, which follows no jump of this machine's alone.</param>
/// <param name="skew">How far clocks may differ.</param>
internal sealed class CopyClock(TimeProvider time, TimeSpan skew)
{
    private readonly long _skew = skew.Ticks / TimeSpan.TicksPerMicrosecond;
    private long _first = long.MaxValue;
    private long _last;

    /// <summary>Now, in microseconds since 1970.</summary>
    public long Now => UnixTime.ToMicroseconds(time.GetUtcNow());

    /// <summary>How far clocks may differ, in microseconds.</summary>
    public long Skew => _skew;

    /// <summary>Whether no sound clock shows a time yet.</summary>
    public bool IsFarAhead(long at) => at - _skew > Now;

    /// <summary>The time of a write.</summary>
    /// <param name="after">The time of the newest version that it replaces; 0 for none. If that is ahead of the clock, only this row's times are.</param>
    public long Next(long after)
    {
        while (true)
        {
            var (last, now) = (Volatile.Read(ref _last), Now);
            // A clock that was far ahead and is right again leaves no trace in other rows.
            var next = last - _skew > now ? now : Math.Max(now, last + 1);
            if (Interlocked.CompareExchange(ref _last, next, last) == last)
            {
                if (last == 0)
                {
                    Volatile.Write(ref _first, next);
                }

                return Math.Max(next, after + 1);
            }
        }
    }

    /// <summary>
    /// A time to live, counted from a stamp. If another clock has pushed the row's stamps ahead, the row still goes in
    /// time.
    /// </summary>
    public long TtlFrom(long stamp, long ttlMs) => ttlMs == 0 ? 0
        : ttlMs - (Math.Max(0, stamp - Now) / 1000) is not 0 and var less ? less : 1;

    /// <summary>
    /// Whether a version has expired even if this clock is wrong, so that a write may drop it unread.
    /// </summary>
    /// <param name="expiry">When it expires.</param>
    /// <param name="ownStamp">Its time, if this node stamped it; otherwise 0.</param>
    /// <param name="isConfirmed">Whether this node reaches a majority, whose clock it then follows.</param>
    public bool IsSurelyOver(long expiry, long ownStamp, bool isConfirmed) =>
        ownStamp >= Volatile.Read(ref _first) ? expiry <= Now : isConfirmed && expiry <= Now - _skew;
}
