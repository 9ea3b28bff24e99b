using System.Text;
using System.Text.Json;

namespace RaftCluster.Cli;

/// <summary>The text before which an export puts an apostrophe, so that a spreadsheet leaves it alone.</summary>
internal enum CsvGuard
{
    /// <summary>Formulas, and text that an import would take for JSON, which has quotes too.</summary>
    Formulas,

    /// <summary>Also text that may become a number, a date, a truth value or an error.</summary>
    All,
    None,
}

/// <summary>
/// Reads a CSV cell as <see cref="CsvExport"/> and others write it. An empty cell is null, and <c>""</c> is empty text.
/// </summary>
internal static class CsvCell
{
    /// <summary>The heading of the keys: <c>key</c>, with underscores before it while a column has that name.</summary>
    internal static string KeyHeading(IEnumerable<string> columns, string name = "key") =>
        columns.Contains(name) ? KeyHeading(columns, "_" + name) : name;

    internal static string? Read(string raw, char separator, CsvEscapes? escapes) =>
        escapes is CsvEscapes.Literal ? raw
        : escapes is CsvEscapes.Backslash ? Unescape(raw)
        : Unquote(raw, separator);

    /// <summary>Returns null if a quote has joined cells or lines that are meant to be apart.</summary>
    internal static string? Unquote(string raw, char separator)
    {
        // A quoted cell is valid only if each quote inside it is doubled.
        if (raw.AsSpan().Trim(' ') is ['"', .. var inner, '"'] && inner.Count('"') == 2 * inner.Count("\"\""))
        {
            return inner.ToString().Replace("\"\"", "\"", StringComparison.Ordinal);
        }

        return raw.StartsWith('"') || raw.AsSpan().ContainsAny(separator, '\r', '\n') ? null : raw;
    }

    /// <summary>Reads a cell of PostgreSQL's text format; null if it has an escape that COPY does not write.</summary>
    private static string? Unescape(string raw)
    {
        if (raw is @"\N" || !raw.Contains('\\'))
        {
            return raw;
        }

        var text = new StringBuilder(raw.Length);
        for (var at = 0; at < raw.Length; at++)
        {
            if (raw[at] != '\\')
            {
                _ = text.Append(raw[at]);
            }
            else if (++at < raw.Length && @"\bfnrtv".IndexOf(raw[at]) is >= 0 and var escape)
            {
                _ = text.Append("\\\b\f\n\r\t\v"[escape]);
            }
            else
            {
                return null;
            }
        }

        return text.ToString();
    }

    internal static string Unguard(string text, CsvGuard guard) =>
        text.StartsWith('\'') && NeedsGuard(text, guard) ? text[1..] : text;

    // Text such as '=1 gets a second apostrophe, so that an import can always remove one. Dates and amounts have too
    // many local forms to list, but each has a digit.
    internal static bool NeedsGuard(string text, CsvGuard guard) =>
        text.AsSpan().TrimStart("' ") switch
        {
            ['=' or '+' or '-' or '@' or '\t' or '\r' or '\n', ..] => guard is not CsvGuard.None,
            ['{' or '[' or '"', ..] json when CsvValues.KindOf(json.ToString()) is not JsonTokenType.None => guard
                is not CsvGuard.None,
            var rest => guard is CsvGuard.All
                && (rest is ['#', ..] || bool.TryParse(rest, out _) || text.Any(char.IsDigit)),
        };
}
