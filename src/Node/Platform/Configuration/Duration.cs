using System.Globalization;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// Parses and formats durations written as a number and a unit (<c>500ms</c>, <c>1.5s</c>, <c>2 min</c>, <c>1h30m</c>,
/// <c>7d</c>).
/// </summary>
public static class Duration
{
    public const string Syntax = Measures.TimeForm;

    private static readonly TimeSpan _max = TimeSpan.FromDays(365);

    /// <summary>Reads a duration of at most a year.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out TimeSpan duration) =>
        Measures.TryReadTime(text, out duration) && duration <= _max;

    /// <summary>The shortest form that <see cref="TryParse"/> reads back as the same whole milliseconds.</summary>
    public static string Format(TimeSpan duration)
    {
        var milliseconds = (long)duration.TotalMilliseconds;
        return milliseconds switch
        {
            > 0 when milliseconds % 3_600_000 == 0 => string.Create(
                CultureInfo.InvariantCulture,
                $"{milliseconds / 3_600_000}h"
            ),
            > 0 when milliseconds % 60_000 == 0 => string.Create(
                CultureInfo.InvariantCulture,
                $"{milliseconds / 60_000}m"
            ),
            > 0 when milliseconds % 1_000 == 0 => string.Create(
                CultureInfo.InvariantCulture,
                $"{milliseconds / 1_000}s"
            ),
            _ => string.Create(CultureInfo.InvariantCulture, $"{milliseconds}ms"),
        };
    }
}
