using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Checks JSON rows against a table's columns, as a node would once earlier rows are written.</summary>
internal sealed class JsonColumns(TableDefinition table)
{
    private readonly Dictionary<string, Column> _byName = (table.Columns ?? []).ToDictionary(static each => each.Name);
    private readonly string[] _required =
    [
        .. from column in table.Columns ?? [] where column is { Nullable: false, Default: null } select column.Name,
    ];

    /// <summary>Returns the column with this name, or null.</summary>
    internal Column? Find(string name) => _byName.GetValueOrDefault(name);

    /// <summary>Returns why a row does not fit, or null.</summary>
    internal string? Check(JsonElement row)
    {
        foreach (var field in row.EnumerateObject())
        {
            if (Check(field.Name, field.Value) is { } error)
            {
                return error;
            }
        }

        return CheckRequired(row, []);
    }

    /// <summary>Returns why a field does not fit, or null.</summary>
    internal string? Check(string name, JsonElement value)
    {
        if (Find(name) is not { } column)
        {
            return $"it has the field {CsvFile.Show(name)}, and the table has no such column: it has "
                + $"{CsvFile.Show(string.Join(", ", _byName.Keys))}. 'raftctl table add-column' adds it, and "
                + "--skip-column leaves it out";
        }

        var why = (value.ValueKind, column.Type) switch
        {
            (JsonValueKind.Null, _) => column.Nullable ? null : "needs a nullable column",
            (JsonValueKind.String, _) when column.Format is Column.TimeFormat => CheckTime(name, value.GetString()!),
            (_, ColumnType.Any) or (JsonValueKind.True or JsonValueKind.False, ColumnType.Boolean) => null,
            (JsonValueKind.String, ColumnType.Text) or (JsonValueKind.Number, ColumnType.Number) => null,
            (JsonValueKind.Object, ColumnType.Object) or (JsonValueKind.Array, ColumnType.Array) => null,
            _ => $"is not of the column's type {WireWords.Of(column.Type)}: correct it, or use a column of the type "
                + $"any, which --create makes with --column {CsvFile.Show(name + ":any")}",
        };
        return why is null ? null : $"{CsvFile.Show(name)} has {CsvFile.Show(value.GetRawText())}, which {why}";
    }

    /// <summary>Names a column that needs a value and gets none from the row; null if there is none.</summary>
    internal string? CheckRequired(JsonElement row, string[] skipped) =>
        Array.Find(_required, name => skipped.Contains(name) || !row.TryGetProperty(name, out _)) is { } missing
            ? $"it lacks the column {CsvFile.Show(missing)}, which is not nullable and has no default"
            : null;

    private static string? CheckTime(string name, string text) =>
        TimeText.Convert(text, out _) is { } wrong
            ? $"{wrong}. With --create, --column {CsvFile.Show(name + ":string")} keeps the column as text"
            : null;
}
