using System.Globalization;

namespace RaftCluster.Node.Consensus;

/// <summary>How long this machine has been on, and not only awake.</summary>
internal static class SystemUptime
{
    private const string File = "/proc/uptime";

    /// <summary>Tells for how long the machine was suspended since this call: the steady clock stands still then, and what Linux tells of its uptime does not.</summary>
    /// <param name="time">The steady clock.</param>
    public static Func<TimeSpan> Slept(TimeProvider time)
    {
        var begun = time.GetTimestamp();
        if (!ReferenceEquals(time, TimeProvider.System) || Read() is not { } on)
        {
            return static () => TimeSpan.Zero;
        }

        return () => Read() is { } now ? now - on - time.GetElapsedTime(begun) : TimeSpan.Zero;
    }

    /// <summary>Null where that can't be known.</summary>
    private static TimeSpan? Read()
    {
        try
        {
            return double.TryParse(System.IO.File.ReadAllText(File).Split(' ')[0], CultureInfo.InvariantCulture, out var seconds)
                ? TimeSpan.FromSeconds(seconds)
                : null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
