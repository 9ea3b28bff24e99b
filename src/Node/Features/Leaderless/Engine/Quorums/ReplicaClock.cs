using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Assigns timestamps to this node's writes to tables without a leader. A timestamp follows the clock, but is always
/// later than the versions that the write replaces.
/// </summary>
/// <param name="time">The cluster's clock, which ignores a jump of only this machine's clock.</param>
internal sealed class ReplicaClock(TimeProvider time, TimeSpan skew)
{
    /// <summary>Tells <see cref="IsCertainlyExpired"/> that another node has stamped a version.</summary>
    public const long NotStampedHere = 0;

    private readonly long _skew = skew.Ticks / TimeSpan.TicksPerMicrosecond;

    // The first and the last timestamp that this process has assigned. The initial values mean none yet.
    private long _first = long.MaxValue;
    private long _last;

    /// <summary>Now, in microseconds since 1970.</summary>
    public long Now => UnixTime.ToMicroseconds(time.GetUtcNow());

    /// <summary>How far clocks may differ, in microseconds.</summary>
    public long Skew => _skew;

    /// <summary>Whether a time is further in the future than clock skew can explain.</summary>
    public bool IsFarAhead(long timestamp) => timestamp - _skew > Now;

    /// <summary>Returns the timestamp for a new write.</summary>
    /// <param name="after">
    /// The time of the newest version that it replaces; 0 for none. If that is ahead of the clock, only this row's
    /// timestamps run ahead.
    /// </param>
    public long Next(long after)
    {
        // Repeat if another thread has assigned a timestamp in between.
        while (true)
        {
            var last = Volatile.Read(ref _last);
            var now = Now;
            // Normally each timestamp is above the last one. But if the last one is further ahead than the skew allows,
            // the clock was fast and has been corrected. Then start again from now. Otherwise a clock that was an hour
            // fast would keep all new timestamps in the future for an hour.
            var wasClockCorrected = last - _skew > now;
            var next = wasClockCorrected ? now : Math.Max(now, last + 1);
            if (Interlocked.CompareExchange(ref _last, next, last) == last)
            {
                // This is the first timestamp of this process.
                if (last == 0)
                {
                    Volatile.Write(ref _first, next);
                }

                // This is not stored in _last, so a row with a time in the future does not affect other rows.
                return Math.Max(next, after + 1);
            }
        }
    }

    /// <summary>
    /// Adjusts a TTL that counts from a stamp, so that the row expires on time even if another clock has pushed its
    /// stamps into the future.
    /// </summary>
    /// <remarks>
    /// For example, a stamp is 5 s ahead of this clock, and the client wants a TTL of 60 s. The stored TTL is 55 s, so
    /// the row expires 60 s from now.
    /// </remarks>
    public long TtlFrom(long stamp, long ttlMs)
    {
        // A row without a TTL never expires.
        if (ttlMs == 0)
        {
            return 0;
        }

        var aheadMs = Math.Max(0, stamp - Now) / TimeSpan.MicrosecondsPerMillisecond;
        var adjusted = ttlMs - aheadMs;

        // A TTL of 0 would mean that the row never expires. A negative one is valid: it ends before the stamp.
        return adjusted == 0 ? 1 : adjusted;
    }

    /// <summary>
    /// Whether a version has expired even if this node's clock is fast. Only then may a write discard it although its
    /// client has not read it.
    /// </summary>
    /// <param name="expiry">When it expires, in microseconds since 1970.</param>
    /// <param name="localStamp">Its time, if this node stamped it; otherwise <see cref="NotStampedHere"/>.</param>
    /// <param name="hasMajority">Whether this node reaches a majority of the replicas.</param>
    public bool IsCertainlyExpired(long expiry, long localStamp, bool hasMajority)
    {
        // If this process stamped the version, the same clock has set its expiry, so an error of that clock cancels
        // out. If the clock was corrected backwards since, the version only expires later, which is safe. A stamp from
        // before _first may be from an earlier process, whose clock may have differed.
        var isStampedByThisProcess = localStamp >= Volatile.Read(ref _first);
        if (isStampedByThisProcess)
        {
            return expiry <= Now;
        }

        // A node that reaches a majority follows the cluster's clock, and is off by at most the skew. With a skew of
        // 1 s, for example, an expiry at 12:00:00 has certainly passed when this clock shows 12:00:01.
        return hasMajority && expiry <= Now - _skew;
    }
}
