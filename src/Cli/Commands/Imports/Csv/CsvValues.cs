using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>What stands between a number's whole part and its fraction.</summary>
internal enum DecimalMark
{
    Point,
    Comma,
}

/// <summary>
/// Converts CSV cells to the JSON values of a table's columns, and proposes column types for a new table. It rejects an
/// ambiguous number such as <c>1,234</c>, unless the user has named the decimal mark (<c>--decimal</c>). The file's
/// separator is a hint at its locale.
/// </summary>
internal sealed partial class CsvValues(char separator, DecimalMark? mark)
{
    /// <summary>Writes a cell as a member of its row. Returns what is wrong with it, or null.</summary>
    internal string? Write(Utf8JsonWriter row, Column column, string? cell)
    {
        var isText = column is { Type: ColumnType.Text, Format: not Column.TimeFormat };
        if (cell is null || (!isText && column.Type is not ColumnType.Any && string.IsNullOrWhiteSpace(cell)))
        {
            if (column.Nullable)
            {
                row.WriteNull(column.Name);
            }
            else if (column.Default is null && isText)
            {
                // A spreadsheet saves empty text without its quotes.
                row.WriteString(column.Name, "");
            }
            else if (column.Default is null)
            {
                return $"{column.Name} is empty, and has no default";
            }

            return null;
        }

        if (isText || (column.Type is ColumnType.Any && KindOf(cell) is JsonTokenType.None))
        {
            row.WriteString(column.Name, cell);
            return null;
        }

        var (json, expected) = column.Type switch
        {
            ColumnType.Text => (TimeOf(cell.Trim()), "is no time with an offset, such as 2027-03-01T10:00:00Z"),
            ColumnType.Number => (NumberOf(cell.Trim()), WhyNoNumber(cell)),
            ColumnType.Boolean => (BooleanOf(cell.Trim()), "is neither true nor false"),
            ColumnType.Object => (KindOf(cell) is JsonTokenType.StartObject ? cell : null, "is no JSON object"),
            ColumnType.Array => (KindOf(cell) is JsonTokenType.StartArray ? cell : null, "is no JSON array"),
            _ => (KindOf(cell) is JsonTokenType.None ? null : cell, "is not JSON"),
        };
        if (json is null)
        {
            return $"{column.Name} has {CsvFile.Show(cell)}, which {expected}";
        }

        row.WritePropertyName(column.Name);
        row.WriteRawValue(json, skipInputValidation: true);
        return null;
    }

    /// <summary>The column that a cell suggests. A number must keep its text, so <c>00600</c> is a string.</summary>
    internal Column Propose(string name, string cell)
    {
        cell = cell.Trim();
        var type = cell switch
        {
            _ when NumberOf(cell) == cell.Replace(',', '.') => ColumnType.Number,
            _ when bool.TryParse(cell, out _) => ColumnType.Boolean,
            ['{', ..] when KindOf(cell) is JsonTokenType.StartObject => ColumnType.Object,
            ['[', ..] when KindOf(cell) is JsonTokenType.StartArray => ColumnType.Array,
            // The cell is a number with one of the two decimal marks. Propose a number, so that the validation of the
            // file asks for --decimal, instead of silently making a column of text.
            _ when mark is null && PointOrCommaNumber().IsMatch(cell) => ColumnType.Number,
            _ => ColumnType.Text,
        };
        return type is ColumnType.Text && TimeOf(cell) is not null ? Column.Time(name) : new Column(name, type);
    }

    /// <summary>The first token of text that is one JSON value; otherwise <see cref="JsonTokenType.None"/>.</summary>
    internal static JsonTokenType KindOf(string text)
    {
        // Most text can't be JSON by its first character, which saves the cost of an exception.
        if (
            text.AsSpan().Trim()
            is not (['{' or '[' or '"' or '-' or (>= '0' and <= '9'), ..] or "true" or "false" or "null")
        )
        {
            return JsonTokenType.None;
        }

        try
        {
            var reader = new Utf8JsonReader(Encoding.UTF8.GetBytes(text));
            _ = reader.Read();
            var kind = reader.TokenType;
            reader.Skip();
            return reader.Read() ? JsonTokenType.None : kind;
        }
        catch (JsonException)
        {
            return JsonTokenType.None;
        }
    }

    private string WhyNoNumber(string cell) =>
        mark switch
        {
            null when PointOrCommaNumber().IsMatch(cell) =>
                "can be read in two ways: say --decimal comma or --decimal point. Thousands must not be separated",
            DecimalMark.Comma => "is no number such as 1234,5",
            _ => "is no number such as 1234.5",
        };

    /// <summary>Converts a cell to a JSON number; null if it is none, or is ambiguous.</summary>
    private string? NumberOf(string text)
    {
        // With a decimal comma, a point is never valid. Without --decimal, 1.234 is ambiguous in a file with
        // semicolons, because such locales often separate thousands with points.
        if (
            mark is DecimalMark.Comma
                ? text.Contains('.')
                : mark is null && separator == ';' && Thousands().IsMatch(text)
        )
        {
            return null;
        }

        text = mark is DecimalMark.Comma ? text.Replace(',', '.') : text;
        return JsonNumber().IsMatch(text) ? text
            : LooseNumber().Match(text) is { Success: true, Groups: var parts }
                ? $"{parts[1]}{(parts[2].Length > 0 ? parts[2].Value : "0")}{parts[3]}"
            : null;
    }

    private static string? BooleanOf(string text) =>
        text.ToUpperInvariant() switch
        {
            "TRUE" or "T" or "YES" or "1" => "true",
            "FALSE" or "F" or "NO" or "0" => "false",
            _ => null,
        };

    private static string? TimeOf(string text) => TimeText.Convert(text, out var time) is null ? $"\"{time}\"" : null;

    /// <summary>Matches a valid JSON number whose exponent is at most 400.</summary>
    [GeneratedRegex(@"^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][+-]?0*([0-3]?[0-9]{1,2}|400))?\z")]
    private static partial Regex JsonNumber();

    /// <summary>
    /// Matches a number that JSON does not allow, such as <c>+5</c>, <c>007</c> or <c>.5</c>. The groups are the minus
    /// sign, the whole part without leading zeros, and the fraction.
    /// </summary>
    [GeneratedRegex(@"^(?:\+|(-))?(?=\.?[0-9])(?>0*)([0-9]*)(\.[0-9]+)?\z")]
    private static partial Regex LooseNumber();

    /// <summary>Matches a number such as <c>1.234</c>, whose point may separate thousands.</summary>
    [GeneratedRegex(@"^[+-]?[1-9][0-9]{0,2}\.[0-9]{3}\z")]
    private static partial Regex Thousands();

    [GeneratedRegex(@"^-?(0|[1-9][0-9]*)[.,][0-9]+\z")]
    private static partial Regex PointOrCommaNumber();
}
