using System.CommandLine.Parsing;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Parses and formats the command-line syntax of columns: <c>name:type</c>, <c>name:type?</c>,
/// <c>name:type=default</c>.
/// </summary>
internal static class ColumnText
{
    /// <summary>Parses one column. For invalid text it records an error, and returns a placeholder.</summary>
    internal static Column Parse(ArgumentResult result, string text)
    {
        var (head, value) = text.Split('=', 2) is [var left, var right] ? (left, right) : (text, null);
        var nullable = head.EndsWith('?');
        if (
            head.TrimEnd('?').Split(':') is not [{ Length: > 0 } name, var typeName]
            || TypeOf(typeName) is not { } type
        )
        {
            result.AddError(
                $"'{text}' is not a valid column definition; write name:type, name:type? or name:type=default, "
                    + "with type one of string, number, boolean, time, object, array, any."
            );
            return new Column("", ColumnType.Any);
        }

        var column = (typeName == "time" ? Column.Time(name) : new Column(name, type)) with { Nullable = nullable };
        return value is null ? column : column.WithDefault(DefaultOf(type, value));
    }

    /// <summary>All columns of a table, as <see cref="Parse"/> reads them; "-" for a table without columns.</summary>
    internal static string Of(TableDefinition table) =>
        table.Columns is { IsDefault: false } columns
            ? RowText.Printable(
                string.Join(
                    ' ',
                    columns.Select(column =>
                        $"{column.Name}:{TypeNameOf(column)}{(column.Nullable ? "?" : "")}{DefaultOf(column)}"
                    )
                )
            )
            : "-";

    private static string DefaultOf(Column column) =>
        column.Default switch
        {
            null => "",
            { ValueKind: JsonValueKind.String } text => $"={text.GetString()}",
            { } json => $"={json.GetRawText()}",
        };

    /// <summary>
    /// Converts a default to JSON. Valid JSON is used as it is, and any other text becomes a string. In a string
    /// column, <c>7</c> is a string too: only a quoted string, <c>null</c> and a constant count as JSON there.
    /// </summary>
    private static string DefaultOf(ColumnType type, string value) =>
        IsJson(value) && (type is not ColumnType.Text || value.StartsWith('"') || value == "null" || IsConstant(value))
            ? value
            : JsonSerializer.Serialize(value, CliJson.Readable.String);

    /// <summary>
    /// Whether it has the form <c>{"constant":"now"}</c>, which means the text itself and not a generated default.
    /// </summary>
    private static bool IsConstant(string json) => json.StartsWith("{\"constant\":", StringComparison.Ordinal);

    private static bool IsJson(string text)
    {
        try
        {
            using var json = JsonDocument.Parse(text);
            return true;
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private static ColumnType? TypeOf(string name) =>
        name switch
        {
            "string" or "time" => ColumnType.Text,
            "number" => ColumnType.Number,
            "boolean" => ColumnType.Boolean,
            "object" => ColumnType.Object,
            "array" => ColumnType.Array,
            "any" => ColumnType.Any,
            _ => null,
        };

    internal static string TypeNameOf(Column column) =>
        column.Format is Column.TimeFormat ? "time" : WireWords.Of(column.Type);
}
