using System.Buffers;
using System.Globalization;

namespace RaftCluster.Shared;

/// <summary>
/// Parses durations and sizes as people write them: <c>500ms</c>, <c>5 min</c>, <c>1h30m</c>, <c>7d</c>; <c>4096</c>,
/// <c>64KiB</c>, <c>1.5 GiB</c>, <c>64mb</c>. This source is compiled into the node and raftctl.
/// </summary>
internal static class Measures
{
    public const string TimeForm = "a number and a unit: 500ms, 5s, 2m, 1h or 7d";

    public const string SizeForm = "a number of bytes, or one with a unit: 4096, 64KiB, 1MiB";

    public const string MomentForm = "a date and time with its zone, such as 2030-01-31T18:00:00Z";

    private static readonly SearchValues<char> _digits = SearchValues.Create("0123456789.");

    /// <summary>
    /// Parses an RFC 3339 timestamp. The time zone is required, because nodes may be in different zones.
    /// </summary>
    /// <param name="text">What was written.</param>
    /// <param name="moment">The moment.</param>
    public static bool TryReadMoment(string text, out DateTimeOffset moment) =>
        DateTimeOffset.TryParseExact(
            text.Trim().ToUpperInvariant().Replace(' ', 'T').Replace("Z", "+00:00", StringComparison.Ordinal),
            ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFFzzz", "yyyy-MM-dd'T'HH:mmzzz"],
            CultureInfo.InvariantCulture,
            DateTimeStyles.None,
            out moment
        );

    /// <summary>Formats a moment for a message: in UTC, to the second, and in <see cref="MomentForm"/>.</summary>
    public static string FormatMoment(DateTimeOffset moment) =>
        string.Create(CultureInfo.InvariantCulture, $"{moment.UtcDateTime:s}Z");

    /// <summary>Parses a duration. The unit is required.</summary>
    /// <param name="text">What was written.</param>
    /// <param name="time">The time, to the tick.</param>
    public static bool TryReadTime(ReadOnlySpan<char> text, out TimeSpan time)
    {
        time = default;
        var ticks = 0m;
        var previousUnit = decimal.MaxValue;
        for (text = text.Trim(' '); text.Length > 0; text = text.TrimStart(' '))
        {
            // 1h30m: each unit is smaller than the one before.
            if (
                !TryReadNumberAndUnit(ref text, out var number, out var word)
                || TicksPerUnit(word) is not { } unit
                || unit >= previousUnit
            )
            {
                return false;
            }

            ticks += number * unit;
            previousUnit = unit;
        }

        // If no unit was read, the text was empty.
        if (previousUnit == decimal.MaxValue || ticks > TimeSpan.MaxValue.Ticks)
        {
            return false;
        }

        time = TimeSpan.FromTicks((long)ticks);
        return true;
    }

    /// <summary>
    /// Parses a size. <c>K</c>, <c>M</c> and <c>G</c> are powers of 1024, as in Unix tools; <c>KB</c>, <c>MB</c> and
    /// <c>GB</c> are powers of 1000.
    /// </summary>
    /// <param name="text">What was written.</param>
    /// <param name="bytes">The size, rounded down to whole bytes.</param>
    public static bool TryReadSize(ReadOnlySpan<char> text, out long bytes)
    {
        bytes = 0;
        text = text.Trim(' ');
        if (
            !TryReadNumberAndUnit(ref text, out var number, out var word)
            || text.Length > 0
            || BytesPerUnit(word) is not { } unit
            || number * unit > long.MaxValue
            // 1.5 KiB is a size, but 1.5 bytes is not.
            || (unit == 1 && number != decimal.Truncate(number))
        )
        {
            return false;
        }

        bytes = (long)(number * unit);
        return true;
    }

    /// <summary>Formats a duration in its two largest units, such as <c>24d 20h</c>.</summary>
    public static string Format(TimeSpan time)
    {
        (string Name, long Ticks)[] units =
        [
            ("d", TimeSpan.TicksPerDay),
            ("h", TimeSpan.TicksPerHour),
            ("m", TimeSpan.TicksPerMinute),
            ("s", TimeSpan.TicksPerSecond),
            ("ms", TimeSpan.TicksPerMillisecond),
        ];
        var rest = time.Ticks;
        var parts = new List<string>();
        foreach (var (name, ticks) in units)
        {
            if (rest >= ticks)
            {
                parts.Add(string.Create(CultureInfo.InvariantCulture, $"{rest / ticks}{name}"));
                rest %= ticks;
            }
        }

        return parts.Count == 0 ? "0ms" : string.Join(' ', parts.Take(2));
    }

    /// <summary>Consumes a number and the unit that follows it.</summary>
    private static bool TryReadNumberAndUnit(
        ref ReadOnlySpan<char> text,
        out decimal number,
        out ReadOnlySpan<char> word
    )
    {
        var digits = text.IndexOfAnyExcept(_digits);
        digits = digits < 0 ? text.Length : digits;
        word = default;
        if (!TryParseNumber(text[..digits], out number))
        {
            return false;
        }

        text = text[digits..].TrimStart(' ');
        var end = text.IndexOfAnyExceptInRange('A', 'z');
        end = end < 0 ? text.Length : end;
        word = text[..end];
        text = text[end..];
        return true;
    }

    private static bool TryParseNumber(ReadOnlySpan<char> digits, out decimal number)
    {
        number = 0;
        // With at most 15 digits, no product with a unit overflows a decimal. The point needs a digit on each side.
        if (digits.Length is 0 or > 15 || digits[0] == '.' || digits[^1] == '.')
        {
            return false;
        }

        return decimal.TryParse(digits, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out number);
    }

    private static decimal? TicksPerUnit(ReadOnlySpan<char> word)
    {
        if (word is "M")
        {
            return null; // Ambiguous: it may mean months or minutes.
        }

        // The buffer fits the longest unit. For a longer word, ToLowerInvariant returns -1.
        Span<char> lowercase = stackalloc char[12];
        return word.ToLowerInvariant(lowercase) is var length and > 0
            ? lowercase[..length] switch
            {
                "ms" or "msec" or "millisecond" or "milliseconds" => TimeSpan.TicksPerMillisecond,
                "s" or "sec" or "secs" or "second" or "seconds" => TimeSpan.TicksPerSecond,
                "m" or "min" or "mins" or "minute" or "minutes" => TimeSpan.TicksPerMinute,
                "h" or "hr" or "hrs" or "hour" or "hours" => TimeSpan.TicksPerHour,
                "d" or "day" or "days" => TimeSpan.TicksPerDay,
                "w" or "week" or "weeks" => 7 * TimeSpan.TicksPerDay,
                _ => null,
            }
            : null;
    }

    private static decimal? BytesPerUnit(ReadOnlySpan<char> word)
    {
        // For a word that is longer than the buffer, and so than any unit, ToLowerInvariant returns -1.
        Span<char> lowercase = stackalloc char[8];
        return word.ToLowerInvariant(lowercase) is var length and >= 0
            ? lowercase[..length] switch
            {
                "" or "b" or "byte" or "bytes" => 1,
                "k" or "ki" or "kib" => 1L << 10,
                "m" or "mi" or "mib" => 1L << 20,
                "g" or "gi" or "gib" => 1L << 30,
                "t" or "ti" or "tib" => 1L << 40,
                "kb" => 1_000,
                "mb" => 1_000_000,
                "gb" => 1_000_000_000,
                "tb" => 1_000_000_000_000,
                _ => null,
            }
            : null;
    }
}
