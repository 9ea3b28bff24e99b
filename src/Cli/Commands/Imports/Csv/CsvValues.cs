using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Converts the cells of one CSV column to the JSON values of a table's column.</summary>
internal sealed class CsvValues(Column column, char separator, CsvOptions options)
{
    private readonly JsonEncodedText _name = JsonEncodedText.Encode(
        column.Name,
        JavaScriptEncoder.UnsafeRelaxedJsonEscaping
    );
    private readonly bool _isText = column is { Type: ColumnType.Text, Format: not Column.TimeFormat };
    private readonly bool _takesMarkers = ColumnProposal.TakesMarkers(column, options);
    private readonly CsvNumbers _numbers = new(
        separator,
        options.Mark ?? options.Marks.GetValueOrDefault(column.Name),
        takesPercent: options.Creates
    );

    /// <summary>Writes a cell as a field of its row. Returns what is wrong with it, or null.</summary>
    internal string? Write(Utf8JsonWriter row, string? cell)
    {
        if (
            cell is null
            || (_takesMarkers && ColumnProposal.IsMarker(cell))
            || (!_isText && column.Type is not ColumnType.Any && string.IsNullOrWhiteSpace(cell))
        )
        {
            if (column.Nullable)
            {
                row.WriteNull(_name);
            }
            else if (column.Default is null && _isText)
            {
                // A spreadsheet saves empty text without its quotes.
                row.WriteString(_name, "");
            }
            else if (column.Default is null)
            {
                return $"{column.Name} has no value, and is not nullable and has no default";
            }

            return null;
        }

        if (_isText || (column.Type is ColumnType.Any && KindOf(cell) is JsonTokenType.None))
        {
            row.WriteString(_name, cell);
            return null;
        }

        var json = cell;
        var why = column.Type switch
        {
            ColumnType.Text => CsvTimes.Convert(cell.Trim(), options, out json),
            ColumnType.Number => _numbers.Convert(cell.Trim(), out json),
            ColumnType.Boolean => (json = BooleanOf(cell.Trim())).Length > 0 ? null : "is neither true nor false",
            ColumnType.Object when KindOf(cell) is not JsonTokenType.StartObject => "is not a JSON object",
            ColumnType.Array when KindOf(cell) is not JsonTokenType.StartArray => "is not a JSON array",
            _ => null,
        };
        if (why is not null)
        {
            return $"{column.Name} has {CsvFile.Show(cell)}, which {why}"
                + (
                    options.Creates
                        ? $". --column {CsvFile.Show(column.Name + ":string")} keeps the column as text"
                        : ""
                );
        }

        row.WritePropertyName(_name);
        row.WriteRawValue(column.Type is ColumnType.Text ? $"\"{json}\"" : json, skipInputValidation: true);
        return null;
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

    private static string BooleanOf(string text) =>
        text.ToUpperInvariant() switch
        {
            "TRUE" or "T" or "YES" or "1" => "true",
            "FALSE" or "F" or "NO" or "0" => "false",
            _ => "",
        };
}
