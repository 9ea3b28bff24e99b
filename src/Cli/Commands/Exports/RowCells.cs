using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>A value in a column. <c>Text</c> is the content of a string, and the JSON of any other value.</summary>
internal readonly record struct RowCell(JsonTokenType Kind, string Text)
{
    internal static RowCell Null => new(JsonTokenType.Null, "");
}

/// <summary>Splits the rows of a table into cells, of which the first is the key.</summary>
internal sealed class RowCells
{
    private readonly RowCell[] _cells;
    private readonly byte[][] _names;
    private readonly bool _hasColumns;

    internal RowCells(TableDefinition table, RangeQuery query)
    {
        Column[] columns = table.Columns is { } stated ? [.. stated] : [new(CsvReader.WholeRow, ColumnType.Object)];
        var key = new Column(CsvCell.KeyHeading(columns.Select(static column => column.Name)), ColumnType.Text);
        if (table.Columns is not null && !query.Columns.IsDefaultOrEmpty)
        {
            columns = Chosen(columns, query.Columns);
        }

        Columns = query.KeysOnly ? [key] : [key, .. columns];
        _hasColumns = table.Columns is not null;
        _names = Array.ConvertAll(Columns, static column => Encoding.UTF8.GetBytes(column.Name));
        _cells = new RowCell[Columns.Length];
    }

    internal Column[] Columns { get; }

    /// <summary>Returns a cell for each of <see cref="Columns"/>. The next call reuses the array.</summary>
    internal RowCell[] Of(Row row)
    {
        Array.Fill(_cells, RowCell.Null);
        _cells[0] = new(JsonTokenType.String, row.Key);
        if (_cells.Length > 1 && _hasColumns)
        {
            Split(row.Value.Span);
        }
        else if (_cells.Length > 1)
        {
            _cells[1] = new(JsonTokenType.StartObject, row.Text);
        }

        return _cells;
    }

    /// <summary>The columns that the names choose. A name with dots may choose a field inside a column.</summary>
    private static Column[] Chosen(Column[] columns, IEnumerable<string> names)
    {
        return [.. names.Select(name => Named(name) ?? Named(name.Split('.')[0])).OfType<Column>().Distinct()];

        Column? Named(string name) => Array.Find(columns, column => column.Name == name);
    }

    private void Split(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        _ = reader.Read();
        var at = 0;
        while (reader.Read() && reader.TokenType is JsonTokenType.PropertyName)
        {
            at = IndexOf(ref reader, after: at);
            _ = reader.Read();
            var (kind, start) = (reader.TokenType, (int)reader.TokenStartIndex);
            reader.Skip();
            if (at > 0 && kind is not JsonTokenType.Null)
            {
                _cells[at] = new(
                    kind,
                    kind is JsonTokenType.String
                        ? reader.GetString()!
                        : Encoding.UTF8.GetString(json[start..(int)reader.BytesConsumed])
                );
            }
        }
    }

    /// <summary>Finds a field's column, or returns 0. It is usually the one after the last field's.</summary>
    private int IndexOf(ref Utf8JsonReader name, int after)
    {
        for (var tried = 0; tried < _names.Length - 1; tried++)
        {
            var at = 1 + ((after + tried) % (_names.Length - 1));
            if (name.ValueTextEquals(_names[at]))
            {
                return at;
            }
        }

        return 0;
    }
}
