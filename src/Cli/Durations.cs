using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Durations as people write them: <c>500ms</c>, <c>10s</c>, <c>5 min</c>, <c>1h30m</c>, <c>7d</c>; a bare number is
/// seconds.
/// </summary>
internal static class Durations
{
    private static readonly TimeSpan _maxDuration = TimeSpan.FromDays(24);

    internal static bool TryParse(string text, out TimeSpan duration) =>
        Measures.TryReadTime(HasUnit(text) ? text : text + "s", out duration) && duration > TimeSpan.Zero;

    internal static bool HasUnit(string text) => text.AsSpan().TrimEnd("0123456789.").Length > 0;

    /// <summary>Parses a time that raftctl itself waits for, up to the maximum of a timer.</summary>
    internal static TimeSpan Parse(ArgumentResult result) => Parse(result, _maxDuration);

    /// <summary>Parses a time that the node counts, such as an age or a TTL. Any maximum is the node's.</summary>
    internal static TimeSpan ParseAge(ArgumentResult result) => Parse(result, TimeSpan.MaxValue);

    private static TimeSpan Parse(ArgumentResult result, TimeSpan maxDuration)
    {
        var text = result.Tokens.Count == 1 ? result.Tokens[0].Value : "";
        if (!TryParse(text, out var duration))
        {
            result.AddError($"'{text}' is not a duration; use {Measures.TimeForm}.");
        }
        else if (duration > maxDuration)
        {
            result.AddError($"'{text}' is too long; the maximum is {Measures.Format(maxDuration)}.");
        }

        return duration;
    }

    /// <summary>
    /// Formats a duration as <see cref="TryParse"/> reads it, in the largest unit that gives a whole number.
    /// </summary>
    internal static string Typed(TimeSpan time) =>
        time.TotalSeconds switch
        {
            >= 3600 and var seconds when seconds % 3600 == 0 => string.Create(
                CultureInfo.InvariantCulture,
                $"{seconds / 3600}h"
            ),
            >= 60 and var seconds when seconds % 60 == 0 => string.Create(
                CultureInfo.InvariantCulture,
                $"{seconds / 60}m"
            ),
            var seconds => string.Create(CultureInfo.InvariantCulture, $"{seconds}s"),
        };

    /// <summary>Formats a duration compactly: <c>42s</c>, <c>3m07s</c>, <c>5h02m</c>, <c>2d05h</c>.</summary>
    internal static string Short(TimeSpan time) =>
        time switch
        {
            { TotalMinutes: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{(int)time.TotalSeconds}s"),
            { TotalHours: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{time.Minutes}m{time.Seconds:00}s"),
            { TotalDays: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{time.Hours}h{time.Minutes:00}m"),
            _ => string.Create(CultureInfo.InvariantCulture, $"{time.Days}d{time.Hours:00}h"),
        };
}
