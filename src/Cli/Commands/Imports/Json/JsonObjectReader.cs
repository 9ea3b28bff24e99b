using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Reads each object of a JSON file as a row of a table.</summary>
/// <param name="text">The file's text, in UTF-8.</param>
/// <param name="table">The table that the rows must fit.</param>
/// <param name="options">The keys of the rows, and the fields to leave out.</param>
/// <param name="mayLoseValues">Whether the import may overwrite rows, which lose the columns that it lacks.</param>
internal sealed class JsonObjectReader(
    Stream text,
    TableDefinition table,
    CsvOptions options,
    Func<Task<bool>> mayLoseValues
) : IImportReader
{
    private readonly JsonColumns? _columns = table.Columns is null ? null : new(table);

    // The columns and the skipped fields that no object has had so far.
    private readonly HashSet<string> _unseenColumns = [.. (table.Columns ?? []).Select(static column => column.Name)];
    private readonly HashSet<string> _unseenSkipped = [.. options.Skipped];

    private string[] _keyNames = [];
    private CsvKeys? _keys;

    public SortedSet<ImportFormat> Formats { get; } = [ImportFormat.Json];

    public bool HasMore => false;

    public async IAsyncEnumerable<ImportedRow> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        var buffer = new ArrayBufferWriter<byte>();
        await using var json = new Utf8JsonWriter(
            buffer,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
        );
        var hasRows = false;
        await foreach (var record in new JsonRecords(text, export: null).ReadAsync(cancellation))
        {
            buffer.ResetWrittenCount();
            json.Reset();
            var row = Read(record, json, buffer);
            hasRows |= row.Error is null;
            yield return row;
        }

        if (hasRows)
        {
            await CheckNamesAsync();
        }
    }

    /// <summary>Lists an object's fields for a message, and says how to get at rows that it only wraps.</summary>
    internal static string DescribeFields(JsonElement item)
    {
        var names = string.Join(", ", item.EnumerateObject().Take(100).Select(static field => field.Name));
        var wrapper = item.EnumerateObject()
            .Where(static field =>
                field.Value.ValueKind is JsonValueKind.Array
                && field.Value.EnumerateArray().FirstOrDefault().ValueKind is JsonValueKind.Object
            )
            .Select(static field => field.Name)
            .FirstOrDefault();
        return $"It has {(names.Length == 0 ? "no fields" : CsvFile.Show(names))}"
            + (
                wrapper is null ? ""
                : wrapper.Length is > 0 and < 100 && wrapper.All(char.IsAsciiLetter)
                    ? $". If the rows are in '{wrapper}', extract them first, as with: jq .{wrapper} FILE"
                : $". If the rows are in {CsvFile.Show(wrapper)}, extract them first, for example with jq"
            );
    }

    private async Task CheckNamesAsync()
    {
        // A mistyped name would import the field that was to be left out.
        if (_unseenSkipped.FirstOrDefault() is { } skipped)
        {
            throw new InvalidDataException($"the file has no field {CsvFile.Show(skipped)}, which --skip-column names");
        }

        if (_unseenColumns.Count > 0 && options.Generated is null && await mayLoseValues())
        {
            throw new InvalidDataException($"the file {CsvReader.DescribeLoss(_unseenColumns, table)}");
        }
    }

    private ImportedRow Read(JsonRecord record, Utf8JsonWriter json, ArrayBufferWriter<byte> buffer)
    {
        var row = new ImportedRow(record.Line, "", default) { IsObject = true, Element = record.Element };
        try
        {
            var keys = _keys ??= KeysOf(record.Value);
            var cells = new string?[_keyNames.Length];
            var keyError = ReadKey(record.Value, cells);
            row = row with { Key = keys.Next(cells) };
            if ((record.Error ?? keyError ?? (row.Key.Length > 0 ? Write(record.Value, json) : null)) is { } error)
            {
                return row with { Error = error };
            }

            return row with
            {
                Value = buffer.WrittenSpan.ToArray(),
            };
        }
        catch (InvalidOperationException)
        {
            return row with { Error = ImportReader.UnpairedSurrogate };
        }
    }

    private CsvKeys KeysOf(JsonElement first)
    {
        _keyNames =
            options.Key is not { } key ? []
            : first.TryGetProperty(key, out _) ? [key]
            : key.Split(',');
        return new CsvKeys([.. Enumerable.Range(0, _keyNames.Length)], options);
    }

    /// <summary>Fills in the parts of an object's key. Returns what is wrong with them, or null.</summary>
    private string? ReadKey(JsonElement item, string?[] cells)
    {
        foreach (var (at, name) in _keyNames.Index())
        {
            if (!item.TryGetProperty(name, out var part))
            {
                return $"it has no field {CsvFile.Show(name)}: specify another with --key, or use --generate-keys. "
                    + DescribeFields(item);
            }

            if (part.ValueKind is JsonValueKind.Object or JsonValueKind.Array)
            {
                return $"its key field {CsvFile.Show(name)} is not a string or a number: specify another with --key, "
                    + "or use --generate-keys";
            }

            cells[at] = part.ValueKind is JsonValueKind.String or JsonValueKind.Null
                ? part.GetString()
                : CsvKeys.OfNumber(part.GetRawText());
        }

        return null;
    }

    /// <summary>Writes the fields of an object that go into the table. Returns what is wrong with them, or null.</summary>
    private string? Write(JsonElement item, Utf8JsonWriter json)
    {
        json.WriteStartObject();
        foreach (var field in item.EnumerateObject())
        {
            var name = field.Name;
            if (options.Skipped.Contains(name))
            {
                _ = _unseenSkipped.Remove(name);
            }
            else if (_columns is null)
            {
                field.WriteTo(json);
            }
            else if (_columns.Find(name) is var column && (column is not null || !_keyNames.Contains(name)))
            {
                // A key field needs no column, because the row's key has its value.
                _ = _unseenColumns.Remove(name);
                if (column is { Nullable: true } && IsMarker(column, field.Value))
                {
                    json.WriteNull(name);
                }
                else if (_columns.Check(name, field.Value) is { } error)
                {
                    return error;
                }
                else
                {
                    field.WriteTo(json);
                }
            }
        }

        json.WriteEndObject();
        json.Flush();
        return _columns?.CheckRequired(item, options.Skipped);
    }

    private bool IsMarker(Column column, JsonElement value) =>
        value.ValueKind is JsonValueKind.String
        && ColumnProposal.TakesMarkers(column, options)
        && ColumnProposal.IsMarker(value.GetString()!);
}
