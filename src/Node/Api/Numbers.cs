using System.Globalization;

namespace RaftCluster.Node.Api;

/// <summary>Parses non-negative integers: digits only, without a sign, spaces or separators.</summary>
internal static class Numbers
{
    /// <returns>Null when it is no number, or out of bounds.</returns>
    public static long? Read(string text, long min, long max) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && number >= min
        && number <= max
            ? number
            : null;
}
