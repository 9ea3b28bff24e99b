using System.Globalization;

namespace RaftCluster.Shared;

/// <summary>
/// Reads a point in time from a command line. Unlike in a request, it may be relative to this machine's clock, or in
/// this machine's time zone.
/// </summary>
internal static class TypedMoment
{
    public const string Examples = "'10m ago', '2030-01-31 18:00' (local time) or 2030-01-31T18:00:00Z";

    /// <summary>Returns what is wrong with the text, to follow an option's name, or null.</summary>
    public static string? Read(string text, TimeProvider clock, out DateTimeOffset moment)
    {
        text = text.Trim();
        if (Measures.TryReadMoment(TimeText.Convert(text, out var stored) is null ? stored : text, out moment))
        {
            return null;
        }

        var now = clock.GetUtcNow();
        if (
            ShiftOf(text) is { } shift
            && shift > DateTimeOffset.MinValue - now
            && shift < DateTimeOffset.MaxValue - now
        )
        {
            moment = now + shift;
            return null;
        }

        if (
            !DateTime.TryParseExact(
                text.Replace(' ', 'T'),
                ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFF", "yyyy-MM-dd'T'HH:mm", "yyyy-MM-dd"],
                CultureInfo.InvariantCulture,
                DateTimeStyles.None,
                out var local
            ) || local.Year is 1 or 9999
        )
        {
            return $"takes a time such as {Examples}";
        }

        var zone = clock.LocalTimeZone;

        // .NET takes a TZ that names no file of a zone for UTC, although other programs read rules such as CET-1.
        if (
            zone.Id == "UTC"
            && Environment.GetEnvironmentVariable("TZ") is { } named
            && named.AsSpan().TrimStart(':') is not ("" or "UTC" or "UTC0" or "GMT0")
            && !File.Exists(named.TrimStart(':'))
        )
        {
            return $"is a local time, but TZ={named} is not the name of a zone, such as Europe/Oslo: add an offset";
        }

        if (zone.IsInvalidTime(local) || zone.IsAmbiguousTime(local))
        {
            return $"is a time that the clocks of the zone {zone.Id} skip or repeat: add its offset, such as +01:00";
        }

        moment = new DateTimeOffset(local, zone.GetUtcOffset(local));
        return null;
    }

    private static TimeSpan? ShiftOf(string text) =>
        text switch
        {
            _ when text.Equals("now", StringComparison.OrdinalIgnoreCase) => TimeSpan.Zero,
            _ when text.EndsWith("ago", StringComparison.OrdinalIgnoreCase)
                    && Measures.TryReadTime(text.AsSpan()[..^3], out var past) => -past,
            _ when text.StartsWith("in ", StringComparison.OrdinalIgnoreCase)
                    && Measures.TryReadTime(text.AsSpan(3), out var future) => future,
            _ => null,
        };
}
