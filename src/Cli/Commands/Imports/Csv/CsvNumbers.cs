using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>The sign between a number's whole part and its fraction.</summary>
internal enum DecimalMark
{
    Point,
    Comma,
}

/// <summary>
/// Reads numbers without losing a digit. It rejects an ambiguous one such as <c>1,234</c>, unless the user has named
/// the decimal mark. A file with semicolons may have either mark, because locales with a decimal comma write such
/// files.
/// </summary>
internal sealed partial class CsvNumbers(char separator, DecimalMark? mark)
{
    /// <summary>Whether a person would take the text for a number, as with <c>$1,200</c> or <c>5%</c>.</summary>
    internal static bool LooksNumeric(string text) => Numeric().IsMatch(text);

    /// <summary>Converts a cell to a JSON number; null if it is none, or is ambiguous.</summary>
    internal string? Read(string text)
    {
        if (
            mark is not null
            && Grouped().Match(text) is { Success: true, Groups: var groups }
            && groups[1].Value != (mark is DecimalMark.Comma ? "," : ".")
        )
        {
            text = text.Replace(groups[1].Value, "", StringComparison.Ordinal);
        }

        var mayHaveEither = mark is null && separator == ';';
        if (mark is DecimalMark.Comma ? text.Contains('.') : mayHaveEither && Thousands().IsMatch(text))
        {
            return null;
        }

        text = mark is DecimalMark.Comma || mayHaveEither ? text.Replace(',', '.') : text;
        return JsonNumber().IsMatch(text) ? text
            : LooseNumber().Match(text) is { Success: true, Groups: var parts }
                ? $"{parts[1]}{(parts[2].Length > 0 ? parts[2].Value : "0")}{parts[3]}"
            : null;
    }

    /// <summary>
    /// Whether <c>--create</c> takes a cell for a number. It must keep its digits, so <c>00600</c> is text, and so are
    /// phone numbers and IP addresses. An ambiguous number counts, so that the check of the file asks for its mark.
    /// </summary>
    internal bool Suggests(string text) =>
        Read(text) is { } number
            ? text.AsSpan().Count('.') != 3
                && number
                    == (
                        mark is DecimalMark.Point
                            ? Without(",", text)
                            : (mark is null ? text : Without(".", text)).Replace(',', '.')
                    )
            : mark is null && PointOrCommaNumber().IsMatch(text);

    internal string WhyNone(string text) =>
        mark switch
        {
            null when PointOrCommaNumber().IsMatch(text) || Grouped().IsMatch(text) =>
                "has an ambiguous decimal separator: specify --decimal comma or --decimal point",
            _ when !text.Any(char.IsDigit) => "is not a number: if it means an empty cell, specify it with --null",
            DecimalMark.Comma => "is not a number such as 1234,5",
            _ => "is not a number such as 1234.5",
        };

    private static string Without(string sign, string text) => text.Replace(sign, "", StringComparison.Ordinal);

    /// <summary>Matches a number in groups of three digits. The group is the sign between them.</summary>
    [GeneratedRegex(@"^[+-]?[1-9][0-9]{0,2}([.,' \u00A0\u202F\u2019])[0-9]{3}(?:\1[0-9]{3})*(?:(?!\1)[.,][0-9]+)?\z")]
    private static partial Regex Grouped();

    [GeneratedRegex(@"^[-+\u2212(]?\p{Sc}?\s?[.,]?[0-9]+([.,'\s][0-9]{3})*([.,][0-9]+)?\s?[\p{Sc}%)]?\z")]
    private static partial Regex Numeric();

    /// <summary>Matches a valid JSON number whose exponent is at most 400.</summary>
    [GeneratedRegex(@"^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?0*([0-3]?[0-9]{1,2}|400))?\z")]
    private static partial Regex JsonNumber();

    /// <summary>
    /// Matches a number that JSON does not allow, such as <c>+5</c>, <c>007</c> or <c>.5</c>. The groups are the minus
    /// sign, the whole part without leading zeros, and the fraction.
    /// </summary>
    [GeneratedRegex(@"^(?:\+|(-))?(?=\.?[0-9])(?>0*)([0-9]*)(\.[0-9]+)?\z")]
    private static partial Regex LooseNumber();

    /// <summary>Matches a number such as <c>1.234</c>, whose point or comma may separate thousands.</summary>
    [GeneratedRegex(@"^[+-]?[1-9][0-9]{0,2}[.,][0-9]{3}\z")]
    private static partial Regex Thousands();

    [GeneratedRegex(@"^-?(0|[1-9][0-9]*)[.,][0-9]+\z")]
    private static partial Regex PointOrCommaNumber();
}
