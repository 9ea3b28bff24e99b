using System.Text;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Converts CSV cells to the JSON values of a table's columns, and proposes types for a new table.</summary>
internal sealed class CsvValues(char separator, CsvOptions options)
{
    private readonly CsvNumbers _numbers = new(separator, options.Mark);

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

        (string? json, string expected) = column.Type switch
        {
            ColumnType.Text => CsvTimes.Convert(cell.Trim(), options, out var time) is { } why
                ? (null, why)
                : ($"\"{time}\"", ""),
            ColumnType.Number => _numbers.Read(cell.Trim()) is { } number
                ? (number, "")
                : (null, _numbers.WhyNone(cell.Trim())),
            ColumnType.Boolean => (BooleanOf(cell.Trim()), "is neither true nor false"),
            ColumnType.Object => (KindOf(cell) is JsonTokenType.StartObject ? cell : null, "is not a JSON object"),
            ColumnType.Array => (KindOf(cell) is JsonTokenType.StartArray ? cell : null, "is not a JSON array"),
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

    internal bool FitsNumber(string cell) => _numbers.Read(cell) is not null;

    /// <summary>The column that a trimmed cell suggests. A time without an offset needs <c>--time-zone</c>.</summary>
    internal Column Propose(string name, string cell)
    {
        var type = cell switch
        {
            _ when _numbers.Suggests(cell) => ColumnType.Number,
            _ when bool.TryParse(cell, out _) => ColumnType.Boolean,
            ['{', ..] when KindOf(cell) is JsonTokenType.StartObject => ColumnType.Object,
            ['[', ..] when KindOf(cell) is JsonTokenType.StartArray => ColumnType.Array,
            _ => ColumnType.Text,
        };
        return
            type is ColumnType.Text
            && (TimeText.Convert(cell, out _) is null || (options.Zone is not null && CsvTimes.LooksLikeTime(cell)))
            ? Column.Time(name)
            : new Column(name, type);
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

    private static string? BooleanOf(string text) =>
        text.ToUpperInvariant() switch
        {
            "TRUE" or "T" or "YES" or "1" => "true",
            "FALSE" or "F" or "NO" or "0" => "false",
            _ => null,
        };
}
