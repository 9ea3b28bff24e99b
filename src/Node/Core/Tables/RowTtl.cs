using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Parses the time to live of a row in a table without a leader, as requests and definitions specify it.
/// </summary>
internal static class RowTtl
{
    public const string Form = "a duration from 100ms to 365d, such as 30m, or never";

    /// <summary>The TTL in milliseconds; 0 for no expiry, and null for invalid text.</summary>
    public static long? Read(string text)
    {
        if (text.Equals("never", StringComparison.OrdinalIgnoreCase))
        {
            return 0;
        }

        return
            Duration.TryParse(text, out var time)
            && time >= TimeSpan.FromMilliseconds(100)
            && time <= TimeSpan.FromDays(365)
            ? (long)time.TotalMilliseconds
            : null;
    }
}
