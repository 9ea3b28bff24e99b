using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Shared;

/// <summary>
/// Converts the values of a timestamp column to their stored form, as in <c>2030-01-31T18:00:00.000000Z</c>. That is
/// always in UTC and has six decimals, so that the texts sort in the order of the times.
/// </summary>
internal static partial class TimeText
{
    private const string Example = "2030-01-31T18:00:00Z";

    public static string Of(DateTime utc) =>
        utc.ToString("yyyy-MM-dd'T'HH:mm:ss.ffffff'Z'", CultureInfo.InvariantCulture);

    /// <summary>Converts a time to its stored form. Returns what is wrong with it, or null.</summary>
    /// <remarks>
    /// It reads RFC 3339, and the shorter offsets that PostgreSQL and <c>strftime</c> write. It uses a pattern of its
    /// own, because the parsers of .NET reject nanoseconds, leap seconds and large offsets, or round the decimals that
    /// must be cut off.
    /// </remarks>
    public static string? Convert(string text, out string stored)
    {
        stored = text;
        var parts = Form().Match(text).Groups;
        if (!parts[0].Success)
        {
            return $"is not a time of RFC 3339, such as {Example}";
        }

        if (!parts["zone"].Success)
        {
            return $"is a time without an offset, which may mean any zone: add Z or one like +01:00, as in {Example}";
        }

        // A leap second (:60) becomes the last microsecond of its minute.
        var isLeap = parts["second"].ValueSpan is "60";
        var fraction = isLeap ? "999999" : parts["fraction"].Value.PadRight(6, '0')[..6];
        var local =
            $"{parts["day"].Value}T{parts["minute"].Value}:{(isLeap ? "59" : parts["second"].Value)}.{fraction}";

        // The format "O" requires seven decimals.
        if (!DateTime.TryParseExact(local + "0", "O", CultureInfo.InvariantCulture, DateTimeStyles.None, out var time))
        {
            return "is a day or a time that does not exist";
        }

        var offset = ((NumberOf(parts["hours"]) * 60) + NumberOf(parts["minutes"])) * TimeSpan.TicksPerMinute;
        var ticks = time.Ticks + (parts["zone"].ValueSpan[0] == '-' ? offset : -offset);
        if (ticks < 0 || ticks > DateTime.MaxValue.Ticks)
        {
            return "is not within the years 1 to 9999 in UTC";
        }

        stored = Of(new DateTime(ticks, DateTimeKind.Utc));
        return null;
    }

    private static int NumberOf(Group digits) =>
        digits.Success ? int.Parse(digits.ValueSpan, CultureInfo.InvariantCulture) : 0;

    [GeneratedRegex(
        @"\A(?<day>[0-9]{4}-[0-9]{2}-[0-9]{2})[Tt ](?<minute>[0-9]{2}:[0-9]{2}):(?<second>[0-9]{2})"
            + @"(\.(?<fraction>[0-9]{1,30}))?"
            + @"(?<zone>[Zz]|[+-](?<hours>[01][0-9]|2[0-3])(:?(?<minutes>[0-5][0-9]))?)?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Form();
}
