using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The options of an import that only CSV has: <c>--key</c>, <c>--create</c>, <c>--decimal</c> and <c>--replace</c>. A
/// null key means the heading that raftctl's own export gives the key column.
/// </summary>
internal sealed record CsvOptions(string? Key, bool Creates, DecimalMark? Mark, bool Replaces);

/// <summary>Reads a CSV file as the rows of a table, with the types of its columns.</summary>
/// <remarks>
/// An import replaces whole rows. So if the file lacks some of the table's columns, it is refused when
/// <c>mayLoseValues</c> says that existing rows could lose their values there.
/// </remarks>
internal sealed class CsvReader(Stream text, TableDefinition table, CsvOptions options, Func<Task<bool>> mayLoseValues)
    : IImportReader
{
    /// <summary>The one heading beside the keys for a table without columns. Its cells are whole rows.</summary>
    internal const string WholeRow = "value";

    public SortedSet<ImportFormat> Formats { get; } = [ImportFormat.Csv];

    public bool HasMore => false;

    /// <summary>
    /// For <c>--create</c>: reads a whole file, and returns a definition with the narrowest column types that all of
    /// its rows fit. A column whose cells suggest different types is text, and one with an empty cell is nullable.
    /// </summary>
    internal static async Task<TableDefinition> ProposeAsync(
        Stream text,
        CsvOptions options,
        CancellationToken cancellation
    )
    {
        var file = await CsvFile.OpenAsync(text, options.Key ?? CsvCell.KeyHeading([]), cancellation);
        var values = new CsvValues(file.Separator, options.Mark);
        var places = Enumerable
            .Range(0, file.Headings.Length)
            .Where(at => at != file.KeyAt && file.Headings[at].Length > 0);
        var found = places.Select(static at => (At: at, Column: (Column?)null, HasEmpty: false)).ToArray();
        await foreach (var record in file.ReadAsync(cancellation).Where(static record => record.Error is null))
        {
            foreach (ref var each in found.AsSpan())
            {
                if (record.Cells[each.At] is not { } cell || string.IsNullOrWhiteSpace(cell))
                {
                    each.HasEmpty = true;
                }
                else if (each.Column is not { Type: ColumnType.Text, Format: null })
                {
                    var column = values.Propose(file.Headings[each.At], cell);
                    each.Column = column == (each.Column ?? column) ? column : new Column(column.Name, ColumnType.Text);
                }
            }
        }

        var columns = found.Select(each =>
            (each.Column ?? new Column(file.Headings[each.At], ColumnType.Text)) with
            {
                Nullable = each.HasEmpty,
            }
        );
        return found.Length > 0
            ? new TableDefinition { Columns = [.. columns] }
            : throw new InvalidDataException("the file has only keys, so --create finds no columns");
    }

    public async IAsyncEnumerable<ImportedRow> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        var columns = table.Columns ?? [new Column(WholeRow, ColumnType.Object)];
        string[] names = [.. columns.Select(static column => column.Name)];
        var file = await CsvFile.OpenAsync(text, options.Key ?? CsvCell.KeyHeading(names), cancellation);
        var places = MatchColumns(file, [.. columns], names);
        if (places.Count < names.Length && await mayLoseValues())
        {
            var lacking = string.Join(", ", names.Except(places.Select(static place => place.Column.Name)));
            throw new InvalidDataException(
                $"the header on line {file.HeaderLine} lacks {RowText.Printable(lacking)}, so existing rows would lose "
                    + "their values there: "
                    + (table.Leaderless is null ? "--keep-existing writes only new rows, and " : "")
                    + "--replace resets those columns"
            );
        }

        var values = new CsvValues(file.Separator, options.Mark);
        var buffer = new ArrayBufferWriter<byte>();
        await using var json = new Utf8JsonWriter(
            buffer,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
        );
        await foreach (var (line, cells, unreadable) in file.ReadAsync(cancellation))
        {
            var error = unreadable;
            buffer.ResetWrittenCount();
            json.Reset();
            json.WriteStartObject();
            foreach (var (at, column) in places)
            {
                error ??= values.Write(json, column, cells[at]);
            }

            json.WriteEndObject();
            await json.FlushAsync(cancellation);
            var value = table.Columns is null
                ? Encoding.UTF8.GetBytes(cells[places[0].At] ?? "")
                : buffer.WrittenSpan.ToArray();
            yield return new ImportedRow(line, cells[file.KeyAt] ?? "", value) { IsObject = true, Error = error };
        }
    }

    /// <summary>
    /// Matches the file's headings with the table's columns, and returns each column with its index in a record. It
    /// throws for an unknown heading other than the key's, and for a missing column that needs a value.
    /// </summary>
    private List<(int At, Column Column)> MatchColumns(CsvFile file, Column[] columns, string[] names)
    {
        var places = new List<(int At, Column Column)>();
        foreach (var (at, heading) in file.Headings.Index().Where(static each => each.Item.Length > 0))
        {
            // Names also match in another case. If several headings match one column, the exact one gets it.
            var index = CsvFile.IndexOf(names, heading);
            if (index >= 0 && CsvFile.IndexOf(file.Headings, names[index]) == at)
            {
                places.Add((at, columns[index]));
            }
            else if (at != file.KeyAt)
            {
                throw new InvalidDataException(
                    $"the header on line {file.HeaderLine} has {CsvFile.Show(heading)}, and the table has no "
                        + (
                            table.Columns is null
                                ? $"columns: it takes each row as JSON under the heading '{WholeRow}'"
                                : $"such column: it has {RowText.Printable(string.Join(", ", names))}"
                        )
                );
            }
        }

        var lacking = columns.Except(places.Select(static place => place.Column));
        return lacking.FirstOrDefault(static column => column is { Nullable: false, Default: null }) is { } required
            ? throw new InvalidDataException(
                $"the header on line {file.HeaderLine} lacks the column {CsvFile.Show(required.Name)}, "
                    + "which has no default"
            )
            : places;
    }
}
