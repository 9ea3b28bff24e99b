using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Pauses all requests of a webhook for a while when its receiver is rate-limited or overloaded. The pauses double
/// until a request succeeds. Times are in milliseconds since 1970 (UTC). Not thread-safe.
/// </summary>
internal sealed class ReceiverBackoff
{
    // After this many doublings every pause is at its maximum, so the count stops.
    private const int MaxCountedPauses = 16;

    private int _consecutivePauses;

    /// <summary>No request begins before this time.</summary>
    public long Until { get; private set; }

    /// <summary>Pauses after a rate limit, for the specified time if there is one.</summary>
    public void OnRateLimit(long now, TimeSpan? retryAfter)
    {
        if (retryAfter is { } specified)
        {
            Until = Math.Max(Until, now + (long)specified.TotalMilliseconds);
            return;
        }

        Pause(now, firstMs: 1000, maxMs: 60_000);
    }

    /// <summary>
    /// Pauses after the status 502, 503 or 504. One bad event can cause that too, so these pauses stay short.
    /// </summary>
    public void OnOverload(long now) => Pause(now, firstMs: 100, maxMs: 2000);

    /// <summary>Resets the backoff. A running pause continues, because this request was sent before it.</summary>
    public void OnSuccess() => _consecutivePauses = 0;

    /// <summary>Resets the backoff and ends a running pause, when the subscription is resumed.</summary>
    public void Clear()
    {
        _consecutivePauses = 0;
        Until = 0;
    }

    private void Pause(long now, long firstMs, long maxMs)
    {
        // The requests that were open together fail together, and count once.
        if (now >= Until)
        {
            var pause = Backoff.Of(
                _consecutivePauses,
                TimeSpan.FromMilliseconds(firstMs),
                TimeSpan.FromMilliseconds(maxMs)
            );
            Until = now + (long)pause.TotalMilliseconds;
            _consecutivePauses = Math.Min(_consecutivePauses + 1, MaxCountedPauses);
        }
    }
}
