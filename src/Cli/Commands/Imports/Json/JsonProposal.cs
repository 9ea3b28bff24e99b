using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// For <c>--create</c>: finds the columns of a JSON file. A field that is ever null or missing is nullable.
/// </summary>
internal sealed class JsonProposal(CsvOptions options)
{
    private const int MaxColumns = 1_000;

    private readonly OrderedDictionary<string, Field> _fields = [];
    private long _rows;

    /// <summary>Why the table gets no columns, so that it takes any object; null if it gets them.</summary>
    internal string? WhyNoColumns { get; private set; }

    internal void Add(ImportedRow row)
    {
        _rows++;
        using var json = JsonDocument.Parse(row.Value);
        foreach (var property in json.RootElement.EnumerateObject().TakeWhile(_ => WhyNoColumns is null))
        {
            var name = property.Name;
            if (!_fields.TryGetValue(name, out var field))
            {
                _fields[name] = field = new Field(name, isExport: !options.MakesKeys);
                WhyNoColumns =
                    name.Length == 0 || CsvHeader.NameOf(name) != name
                        ? $"{CsvFile.Show(name)} is not a valid column name"
                    : _fields.Count > MaxColumns ? $"the rows have more than {MaxColumns} different fields"
                    : null;
            }

            field.Add(property.Value);
        }
    }

    /// <exception cref="InvalidDataException">The file has no rows, or does not fit <c>--column</c>.</exception>
    internal TableDefinition Decide()
    {
        if (_rows == 0)
        {
            throw new InvalidDataException(
                "the file has no rows to import, so --create finds no columns: use 'raftctl table create'"
            );
        }

        // Only a table without columns exports such rows, and columns would fill their gaps with null.
        if (!options.MakesKeys && options.Columns is [] && _fields.Values.Any(field => field.Rows < _rows))
        {
            WhyNoColumns ??= "the exported rows have different fields";
        }

        WhyNoColumns ??= _fields.Count == 0 ? "the rows have no fields" : null;
        if (WhyNoColumns is not null)
        {
            return options.Columns is []
                ? new TableDefinition()
                : throw new InvalidDataException(
                    $"the table can't have columns, because {WhyNoColumns}: omit --column"
                );
        }

        return Array.Find(options.Columns, column => !_fields.ContainsKey(column.Name)) is { } unknown
            ? throw new InvalidDataException(
                $"the file has no field {CsvFile.Show(unknown.Name)}, which --column names"
            )
            : new TableDefinition
            {
                Columns =
                [
                    .. _fields.Select(each =>
                        Array.FindLast(options.Columns, column => column.Name == each.Key) ?? each.Value.ColumnOf(_rows)
                    ),
                ],
            };
    }

    /// <summary>A field of the rows. In an export, only the stored form of a time shows a time.</summary>
    private sealed class Field(string name, bool isExport)
    {
        private readonly ColumnProposal _column = new(name);

        /// <summary>The number of rows that have the field.</summary>
        internal long Rows { get; private set; }

        internal void Add(JsonElement value)
        {
            Rows++;
            if (value.ValueKind is not JsonValueKind.Null)
            {
                _column.Add(
                    value.ValueKind switch
                    {
                        JsonValueKind.String => KindOf(value.GetString()!),
                        JsonValueKind.Number => CellKind.Number,
                        JsonValueKind.Object => CellKind.Object,
                        JsonValueKind.Array => CellKind.Array,
                        _ => CellKind.Boolean,
                    }
                );
            }
        }

        internal Column ColumnOf(long rows)
        {
            // The odd values of an export are no mistakes: its table has held them.
            var kind = _column.Kind() switch
            {
                CellKind.Time when isExport && _column.IsMixed => CellKind.Text,
                CellKind.Number when isExport && _column.IsMixed => CellKind.Any,
                var other => other,
            };
            return _column.ColumnOf(kind, rows);
        }

        private CellKind KindOf(string text) =>
            !isExport ? ColumnProposal.KindOf(text)
            : TimeText.Convert(text, out var stored) is null && stored == text ? CellKind.Time
            : CellKind.Text;
    }
}
