namespace RaftCluster.Node.Leaderless;

/// <summary>The times of this node's writes: the clock's, but later than what they replace.</summary>
/// <param name="time">The cluster's clock, which follows no jump of this machine's alone.</param>
/// <param name="skew">How far clocks may differ.</param>
internal sealed class CopyClock(TimeProvider time, TimeSpan skew)
{
    private readonly long _skew = skew.Ticks / TimeSpan.TicksPerMicrosecond;
    private long _last;

    /// <summary>Now, in microseconds since 1970.</summary>
    public long Now => (time.GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;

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
                return Math.Max(next, after + 1);
            }
        }
    }

    /// <summary>A time to live, counted from a stamp. If a wrong clock has pushed the row's stamps far ahead, the row still goes in time.</summary>
    public long TtlFrom(long stamp, long ttlMs) => ttlMs == 0 || !IsFarAhead(stamp) ? ttlMs
        : ttlMs - ((stamp - Now) / 1000) is not 0 and var less ? less : 1;
}
