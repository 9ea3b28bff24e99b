using Microsoft.Extensions.Caching.Distributed;

namespace RaftCluster.Extensions.Caching;

/// <summary>
/// The expiration policy of a cache entry, which is implemented as the time to live (TTL) of its row. A sliding
/// expiration ends the entry when it was not accessed for that long, so accesses must extend the TTL.
/// </summary>
/// <param name="Until">The absolute expiration in Unix milliseconds; null for none.</param>
/// <param name="Sliding">The sliding expiration in milliseconds; null for none.</param>
internal readonly record struct Expiry(long? Until, long? Sliding)
{
    private const long MinTtlMs = 100;
    private const long MaxTtlMs = 365 * TimeSpan.MillisecondsPerDay;

    internal static Expiry Of(DistributedCacheEntryOptions options, DateTimeOffset now)
    {
        if (options.AbsoluteExpiration <= now)
        {
#pragma warning disable CA2208 // The name and the text are those of .NET's own caches.
            throw new ArgumentOutOfRangeException(
                nameof(options.AbsoluteExpiration),
                options.AbsoluteExpiration.Value,
                "The absolute expiration value must be in the future."
            );
#pragma warning restore CA2208
        }

        // Null if there is no relative expiration. If there are both, the relative one wins.
        var until = now.ToUnixTimeMilliseconds() + Milliseconds(options.AbsoluteExpirationRelativeToNow);
        return new(
            until ?? options.AbsoluteExpiration?.ToUnixTimeMilliseconds(),
            Milliseconds(options.SlidingExpiration)
        );
    }

    /// <summary>
    /// Whether an access must extend the expiry of a row with this much time left. <paramref name="now"/> is in Unix
    /// milliseconds.
    /// </summary>
    internal bool MustSlide(TimeSpan? left, long now)
    {
        if (Sliding is not { } sliding || left is not { } time)
        {
            return false;
        }

        // The row must last for the sliding expiration from now on. But the TTL never passes the absolute expiration,
        // so skip the write if the row already lasts until then, give or take the slack.
        var untilAbsolute = (Until ?? long.MaxValue) - now;
        return time.TotalMilliseconds < Math.Min(sliding, untilAbsolute - Slack(sliding));
    }

    /// <summary>
    /// Returns the TTL for the entry's row, within the range that a node accepts. Beyond the maximum it is infinite.
    /// </summary>
    /// <param name="now">The time in Unix milliseconds.</param>
    /// <param name="extraMs">Milliseconds to add, so that the chunks of a long value outlive its row.</param>
    internal TimeSpan TimeToLive(long now, long extraMs = 0)
    {
        var idle = Sliding is { } sliding ? sliding + Slack(sliding) : long.MaxValue;
        var time = Math.Min(idle, (Until ?? long.MaxValue) - now);
        return time > MaxTtlMs - extraMs
            ? Timeout.InfiniteTimeSpan
            : TimeSpan.FromMilliseconds(Math.Max(time + extraMs, MinTtlMs));
    }

    /// <summary>
    /// How many milliseconds a row lives longer than its sliding expiration, so that most reads of a hot entry write
    /// nothing.
    /// </summary>
    private static long Slack(long sliding) => Math.Min(sliding / 32, 1000);

    private static long? Milliseconds(TimeSpan? time) =>
        time is { } duration ? (long)Math.Ceiling(duration.TotalMilliseconds) : null;
}
