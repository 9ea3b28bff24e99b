using System.Globalization;

namespace RaftCluster.Node.Consensus;

/// <summary>Measures how long this machine was suspended, from its uptime.</summary>
internal static class SystemUptime
{
    private const string File = "/proc/uptime";

    /// <summary>
    /// Returns a function for the time that the machine was suspended since this call. The monotonic clock stands still
    /// during suspension, and Linux's uptime does not.
    /// </summary>
    public static Func<TimeSpan> Slept(TimeProvider time)
    {
        var started = time.GetTimestamp();
        // A test's clock can't be compared with the real uptime, so it counts as never suspended.
        if (!ReferenceEquals(time, TimeProvider.System) || Read() is not { } uptimeAtStart)
        {
            return static () => TimeSpan.Zero;
        }

        return () => Read() is { } now ? now - uptimeAtStart - time.GetElapsedTime(started) : TimeSpan.Zero;
    }

    /// <summary>The uptime; null where it is not available.</summary>
    private static TimeSpan? Read()
    {
        try
        {
            return double.TryParse(
                System.IO.File.ReadAllText(File).Split(' ')[0],
                CultureInfo.InvariantCulture,
                out var seconds
            )
                ? TimeSpan.FromSeconds(seconds)
                : null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
