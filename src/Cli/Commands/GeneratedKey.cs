using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>
/// The idempotency keys that <c>raftctl</c> generates: a UUID of version 7 with a fixed end. A command that is repeated
/// with such a key is a retry of known age, which a node rejects if the first outcome may have been evicted.
/// </summary>
internal static class GeneratedKey
{
    private const string Suffix = "7af7c7";
    private const int Length = 32;

    /// <summary>The first 48 bits are the milliseconds since 1970.</summary>
    private const int TimeDigits = 12;

    internal static string At(DateTimeOffset now) => Guid.CreateVersion7(now).ToString("N")[..^Suffix.Length] + Suffix;

    /// <summary>When a key was generated; null for any other key.</summary>
    internal static DateTimeOffset? TimeOf(string? key) =>
        key is { Length: Length }
        && key.EndsWith(Suffix, StringComparison.Ordinal)
        && long.TryParse(
            key.AsSpan(0, TimeDigits),
            NumberStyles.AllowHexSpecifier,
            CultureInfo.InvariantCulture,
            out var ms
        )
        && ms <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? DateTimeOffset.FromUnixTimeMilliseconds(ms)
            : null;
}
