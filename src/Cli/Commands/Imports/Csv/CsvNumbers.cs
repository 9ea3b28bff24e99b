using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>The sign between a number's whole part and its fraction.</summary>
internal enum DecimalMark
{
    Point,
    Comma,
}

/// <summary>
/// Reads the numbers of one column without losing a digit. It rejects an ambiguous one such as <c>1,234</c>, unless the
/// decimal mark is known. A file with semicolons may have either mark, because locales with a decimal comma write such
/// files.
/// </summary>
/// <param name="separator">The sign between the file's cells.</param>
/// <param name="mark">The column's decimal mark, if it is known.</param>
/// <param name="takesPercent">Whether 5% is 5. A column that was made for other rows may hold it as 0.05.</param>
internal sealed partial class CsvNumbers(char separator, DecimalMark? mark, bool takesPercent)
{
    // The currency or percent sign of the column's numbers; empty for none, and null before the first.
    private string? _unit;

    /// <summary>Whether a person would take the text for a number, as with <c>$1,200</c> or <c>(5)</c>.</summary>
    internal static bool LooksNumeric(string text) => Numeric().IsMatch(text);

    internal static bool IsJson(string text) => JsonNumber().IsMatch(text);

    /// <summary>The only decimal mark with which the text is a number; null if both fit, or neither.</summary>
    internal static DecimalMark? MarkOf(string text)
    {
        var parts = Parts().Match(text).Groups;
        var digits = parts["digits"].Value;
        return (WithPoint().IsMatch(digits), WithPoint().IsMatch(Swapped(digits))) switch
        {
            (true, false) => DecimalMark.Point,
            (false, true) => DecimalMark.Comma,
            (true, true) when digits.Contains(',') && parts["unit"].Value is "$" or "£" => DecimalMark.Point,
            _ => null,
        };
    }

    /// <summary>Converts a trimmed cell to a JSON number. Returns what is wrong with it, or null.</summary>
    internal string? Convert(string text, out string number)
    {
        number = text;
        var mayHaveComma = mark is DecimalMark.Comma || (mark is null && separator == ';');
        if (IsJson(text) && !(mayHaveComma && text.Contains('.')))
        {
            return CheckUnit("", number);
        }

        if (Parts().Match(text) is not { Success: true, Groups: var parts })
        {
            return "is not a number such as 1234.5: --null names a word that means an empty cell";
        }

        var digits = parts["digits"].Value;
        var (isPoint, isComma) = mark is null
            ? (IsEvident(digits), mayHaveComma && IsEvident(Swapped(digits)))
            : (mark is DecimalMark.Point, mark is DecimalMark.Comma);
        if (mark is null && (!(isPoint || isComma) || (mayHaveComma && Thousands().IsMatch(digits))))
        {
            return "can be read in several ways: if it is one number, specify --decimal comma or --decimal point";
        }

        if (WithPoint().Match(isPoint ? digits : Swapped(digits)) is not { Success: true, Groups: var read })
        {
            return $"is not a number such as {(isPoint ? "1234.5" : "1234,5")}";
        }

        var whole = string.Concat(read["whole"].Value.Where(char.IsAsciiDigit)).TrimStart('0');
        var sign = parts["minus"].Success ? "-" : "";
        number = $"{sign}{(whole.Length > 0 ? whole : "0")}{read["fraction"]}{parts["power"]}";
        return CheckUnit(parts["unit"].Value, number);
    }

    private string? CheckUnit(string unit, string number)
    {
        if (unit is "%" && !takesPercent)
        {
            return "may be meant with or without a division by 100: remove the percent sign";
        }

        return number is "0" || (_unit ??= unit) == unit ? null : "has another unit than the numbers above it";
    }

    // Without a fraction, 128,256 may be a list, and 912 345 678 a phone number.
    private static bool IsEvident(string digits) =>
        WithPoint().Match(digits) is { Success: true, Groups: var parts }
        && (parts["fraction"].Success || parts["group"].Value is not ("," or " "));

    private static string Swapped(string digits) => digits.Replace(',', '_').Replace('.', ',').Replace('_', '.');

    /// <summary>Matches what looks like a number, except an IP address.</summary>
    [GeneratedRegex(
        @"^(?!([0-9]+\.){3}[0-9]+\z)(\p{Sc}\s?)?[-+\u2212(]?\p{Sc}?"
            + @"(([0-9]+|[1-9][0-9]{0,2}([.,'\s\u2019][0-9]{3})+)(\.|[.,][0-9]+)?|[.,][0-9]+)"
            + @"([eE][+-]?[0-9]{1,3})?(\s?[\p{Sc}%])?[)-]?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Numeric();

    /// <summary>Matches a valid JSON number whose exponent is at most 400.</summary>
    [GeneratedRegex(
        @"^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?0*([0-3]?[0-9]{1,2}|400))?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex JsonNumber();

    [GeneratedRegex(
        @"^((?<unit>\p{Sc})\s?)?((?<minus>[-\u2212])|\+)?(?<unit>\p{Sc})?"
            + @"(?<digits>[.,]?[0-9]([.,' \u00A0\u202F\u2019]?[0-9])*\.?)"
            + @"(?<power>[eE][+-]?0*([0-3]?[0-9]{1,2}|400))?(\s?(?<unit>[\p{Sc}%]))?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Parts();

    /// <summary>Matches digits whose decimal mark is a point, and whose thousands may be separated.</summary>
    [GeneratedRegex(
        @"^(?<whole>[0-9]*|[1-9][0-9]{0,2}(?<group>[,' \u00A0\u202F\u2019])[0-9]{3}(\k<group>[0-9]{3})*)"
            + @"((?<fraction>\.[0-9]+)|\.)?\z",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex WithPoint();

    /// <summary>Matches a number such as <c>1.234</c>, whose point or comma may separate thousands.</summary>
    [GeneratedRegex(@"^[1-9][0-9]{0,2}[.,][0-9]{3}\z")]
    private static partial Regex Thousands();
}
