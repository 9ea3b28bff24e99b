using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Auditing;

/// <summary>
/// A token-bucket rate limiter, which bounds how many rejected requests the audit log records. It allows a burst, and
/// then one event per interval. Thread-safe.
/// </summary>
/// <param name="burst">How many events are allowed at once after an idle period.</param>
/// <param name="interval">The time after which one more event is allowed.</param>
internal sealed class AuditRateLimiter(int burst, TimeSpan interval, TimeProvider time)
{
    private readonly TokenBucket _bucket = new(rate: 1, interval, burst, time);
    private int _suppressed;

    /// <summary>Acquires a permit for one event.</summary>
    /// <returns>How many events were suppressed since the last permit; null if this one is suppressed too.</returns>
    public int? TryAcquire()
    {
        if (_bucket.TryTake(1))
        {
            return Interlocked.Exchange(ref _suppressed, 0);
        }

        Interlocked.Increment(ref _suppressed);
        return null;
    }
}
