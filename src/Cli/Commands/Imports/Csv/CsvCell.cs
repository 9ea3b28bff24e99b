using System.Buffers;

namespace RaftCluster.Cli;

/// <summary>
/// Quotes a CSV cell for an export, and unquotes it for an import. An empty cell is null, and <c>""</c> is empty text.
/// </summary>
/// <remarks>The web console writes the same form, in csv.js.</remarks>
internal static class CsvCell
{
    // Quote every usual separator, because a spreadsheet splits at that of its own locale, which may not be the comma.
    private static readonly SearchValues<char> _needQuotes = SearchValues.Create(",;\t|\"\r\n");

    /// <summary>The heading of the keys: <c>key</c>, with underscores before it while a column has that name.</summary>
    internal static string KeyHeading(IEnumerable<string> columns, string name = "key") =>
        columns.Contains(name) ? KeyHeading(columns, "_" + name) : name;

    internal static string Write(string text)
    {
        text = IsFormula(text) ? "'" + text : text;
        return text.Length == 0 || text.AsSpan().ContainsAny(_needQuotes) || text.AsSpan().Trim().Length < text.Length
            ? $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\""
            : text;
    }

    /// <exception cref="FormatException">A quote has joined cells or lines that are meant to be apart.</exception>
    internal static string? Read(string raw, char separator)
    {
        var text = raw;
        // A quoted cell is valid only if each quote inside it is doubled.
        if (raw.AsSpan().Trim(' ') is ['"', .. var inner, '"'] && inner.Count('"') == 2 * inner.Count("\"\""))
        {
            text = inner.ToString().Replace("\"\"", "\"", StringComparison.Ordinal);
        }
        else if (raw.StartsWith('"') || raw.AsSpan().ContainsAny(separator, '\r', '\n'))
        {
            throw new FormatException(
                "it has a quote that encloses no cell: put the cell in quotes, and write each quote in it twice"
            );
        }

        return raw.Length == 0 ? null
            : text.StartsWith('\'') && IsFormula(text) ? text[1..]
            : text;
    }

    // Whether a spreadsheet would run the text as a formula. Write puts an apostrophe before such text, which prevents
    // that. Text such as '=1 gets a second apostrophe, so that Read can always remove one.
    private static bool IsFormula(string text) =>
        text.AsSpan().TrimStart("' ") is ['=' or '+' or '-' or '@' or '\t' or '\r' or '\n', ..];
}
