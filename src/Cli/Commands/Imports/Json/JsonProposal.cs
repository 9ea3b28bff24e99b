using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// For <c>--create</c>: finds the narrowest columns that store all rows of a JSON file unchanged. A field with values
/// of several kinds gets the type <c>any</c>, and one that is ever null or missing is nullable.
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
                _fields[name] = field = new Field();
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
                        Array.FindLast(options.Columns, column => column.Name == each.Key)
                        ?? each.Value.ColumnOf(each.Key, _rows)
                    ),
                ],
            };
    }

    private sealed class Field
    {
        private ColumnType? _type;
        private bool _hasNull;
        private bool _hasOnlyStoredTimes = true;

        /// <summary>The number of rows that have the field.</summary>
        internal long Rows { get; private set; }

        internal void Add(JsonElement value)
        {
            Rows++;
            if (JsonObjectReader.TypeOf(value) is not { } type)
            {
                _hasNull = true;
                return;
            }

            _type = type == (_type ?? type) ? type : ColumnType.Any;

            // A column of times would rewrite any other form, and lose its offset.
            _hasOnlyStoredTimes =
                _hasOnlyStoredTimes
                && type is ColumnType.Text
                && TimeText.Convert(value.GetString()!, out var stored) is null
                && value.ValueEquals(stored);
        }

        internal Column ColumnOf(string name, long rows) =>
            (
                _type is ColumnType.Text && _hasOnlyStoredTimes ? Column.Time(name) : new(name, _type ?? ColumnType.Any)
            ) with
            {
                Nullable = _hasNull || Rows < rows,
            };
    }
}
