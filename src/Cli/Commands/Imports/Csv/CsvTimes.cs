using System.Globalization;
using System.Text.RegularExpressions;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal enum DateOrder
{
    Dmy,
    Mdy,
}

/// <summary>Reads times as databases and spreadsheets write them. It guesses no zone, order or century.</summary>
internal static partial class CsvTimes
{
    internal static bool LooksLikeTime(string text) => Local().IsMatch(text);

    /// <summary>Converts a cell to the stored form of a time. Returns what is wrong with it, or null.</summary>
    internal static string? Convert(string text, CsvOptions options, out string stored)
    {
        if (Local().Match(text) is not { Success: true, Groups: var parts })
        {
            return TimeText.Convert(text, out stored);
        }

        stored = text;
        if ((parts["utc"].Success ? TimeZoneInfo.Utc : options.Zone) is not { } zone)
        {
            return "has no UTC offset: specify --time-zone UTC, or a zone such as Europe/Oslo";
        }

        if (parts["year"].Length < 4)
        {
            return "has no century: save the file with years of four digits";
        }

        var endsWithYear = parts["year"].Index > 0;
        if (endsWithYear && options.DateOrder is null)
        {
            return "may begin with its day or its month: specify --date-order dmy or --date-order mdy";
        }

        int Number(string name) =>
            parts[name].Success ? int.Parse(parts[name].ValueSpan, CultureInfo.InvariantCulture) : 0;
        var (month, day) =
            endsWithYear && options.DateOrder is DateOrder.Dmy
                ? (Number("b"), Number("a"))
                : (Number("a"), Number("b"));
        var hour = Number("hour");
        if (parts["half"].Success)
        {
            if (hour > 12)
            {
                return "has AM or PM with an hour above 12";
            }

            hour = (hour % 12) + (parts["half"].ValueSpan is "P" or "p" ? 12 : 0);
        }

        var clock = $"{parts["year"]}-{month:d2}-{day:d2}T{hour:d2}:{Number("minute"):d2}:{Number("second"):d2}";
        if (!DateTime.TryParseExact(clock, "s", CultureInfo.InvariantCulture, DateTimeStyles.None, out var local))
        {
            return "is a day or a time that does not exist";
        }

        // Try the offsets of the days around it. Only conversions from UTC are reliable where a zone has changed its
        // standard offset, or has its daylight saving time in winter.
        TimeSpan OffsetAt(TimeSpan shift) =>
            zone.GetUtcOffset(
                new DateTime(Math.Clamp(local.Ticks + shift.Ticks, 0, DateTime.MaxValue.Ticks), DateTimeKind.Utc)
            );
        TimeSpan[] near = [OffsetAt(TimeSpan.FromDays(-1)), OffsetAt(TimeSpan.FromDays(1))];
        return near.Distinct().Where(each => OffsetAt(-each) == each).ToList() switch
        {
            [var offset] => TimeText.Convert(
                $@"{clock}{parts["fraction"]}{(offset.Ticks < 0 ? '-' : '+')}{offset:hh\:mm}",
                out stored
            ),
            var offsets =>
                $"{(offsets.Count == 0 ? "does not exist" : "occurs twice")} in {zone.Id} because of a clock "
                    + "change: write it with its UTC offset",
        };
    }

    [GeneratedRegex(
        @"\A((?<year>[0-9]{4})[-/.](?<a>[0-9]{1,2})[-/.](?<b>[0-9]{1,2})"
            + @"|(?<a>[0-9]{1,2})[-/.](?<b>[0-9]{1,2})[-/.](?<year>[0-9]{4}|[0-9]{2}))"
            + @"((T|,? +)(?<hour>[0-9]{1,2}):(?<minute>[0-9]{2})(:(?<second>[0-9]{2})(?<fraction>\.[0-9]+)?)?"
            + @"(\s?(?<half>[AaPp])[Mm])?(?<utc> UTC)?)?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Local();
}
