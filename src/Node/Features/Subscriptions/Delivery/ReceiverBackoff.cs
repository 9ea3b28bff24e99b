using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Stops all requests of a push for a while when its receiver has too many. Times are in milliseconds since 1970 (UTC).
/// For one thread.
/// </summary>
internal sealed class ReceiverBackoff
{
    // How many pauses have followed each other without a success.
    private int _pauses;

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

        Pause(now, first: 1000, max: 60_000);
    }

    /// <summary>Pauses after a gateway error. One bad event can cause that too, so these pauses stay short.</summary>
    public void OnOverload(long now) => Pause(now, first: 100, max: 2000);

    /// <summary>Resets the backoff. A running pause continues, because this request was sent before it.</summary>
    public void OnSuccess() => _pauses = 0;

    public void Clear()
    {
        _pauses = 0;
        Until = 0;
    }

    private void Pause(long now, long first, long max)
    {
        // The requests that were open together fail together, and count once.
        if (now >= Until)
        {
            var pause = Backoff.Of(_pauses, TimeSpan.FromMilliseconds(first), TimeSpan.FromMilliseconds(max));
            Until = now + (long)pause.TotalMilliseconds;
            _pauses = Math.Min(_pauses + 1, 16);
        }
    }
}
