using System.Globalization;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Http.Locks;

/// <summary>Formats a timestamp of the history for responses.</summary>
internal static class Instant
{
    /// <summary>RFC 3339, UTC, in microseconds.</summary>
    /// <param name="micros">Microseconds since 1970 (UTC).</param>
    public static string Format(long micros) =>
        UnixTime
            .FromMicroseconds(micros)
            .UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);
}
