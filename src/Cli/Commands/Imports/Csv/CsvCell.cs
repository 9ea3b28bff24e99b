using System.Buffers;

namespace RaftCluster.Cli;

/// <summary>A cell's text, in both directions. An empty cell is null, and <c>""</c> is empty text.</summary>
/// <remarks>The console writes the same form, in csv.js.</remarks>
internal static class CsvCell
{
    // A spreadsheet splits at the separator of its language, which may be another than ours.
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

    // An apostrophe keeps a spreadsheet from running the text. Text that has one there already gets another, so that
    // reading can always take one away.
    private static bool IsFormula(string text) =>
        text.AsSpan().TrimStart("' ") is ['=' or '+' or '-' or '@' or '\t' or '\r' or '\n', ..];
}
