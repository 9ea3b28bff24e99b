using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Reads a CSV file as the rows of a table, with the types of its columns.</summary>
/// <remarks>
/// An import replaces whole rows. So if the file lacks some of the table's columns, it is refused when
/// <c>mayLoseValues</c> says that existing rows could lose their values there.
/// </remarks>
internal sealed class CsvReader(
    Stream text,
    TableDefinition table,
    CsvOptions options,
    CsvWarnings warnings,
    Func<Task<bool>> mayLoseValues
) : IImportReader
{
    /// <summary>The one heading beside the keys for a table without columns. Its cells are whole rows.</summary>
    internal const string WholeRow = "value";

    public SortedSet<ImportFormat> Formats { get; } = [ImportFormat.Csv];

    public bool HasMore => false;

    public async IAsyncEnumerable<ImportedRow> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        var columns = table.Columns ?? [new Column(WholeRow, ColumnType.Object)];
        string[] names = [.. columns.Select(static column => column.Name)];
        var file = await CsvFile.OpenAsync(text, names, options, warnings, cancellation);
        var header = file.Header;
        var places = MatchColumns(header, [.. columns], names);
        if (places.Count < names.Length && options.Generated is null && await mayLoseValues())
        {
            throw header.Error(DescribeLoss(names.Except(places.Select(static place => place.Column.Name)), table));
        }

        var values = new CsvValues(header.Separator, options);
        var keys = new CsvKeys(header.Keys, options);
        var totals = new CsvTotals(header, options, warnings);

        // A user who has declared a column as a number expects numbers.
        var declared = options.Creates ? options.Columns : [.. columns.Where(static c => c.Type is ColumnType.Number)];
        var dates = header
            .Named.Where(each => declared.All(column => header.PlaceOf(column.Name) != each.Index))
            .Select(static each => new SerialDates(each.Index, each.Item))
            .ToList();
        var buffer = new ArrayBufferWriter<byte>();
        await using var json = new Utf8JsonWriter(
            buffer,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
        );
        await foreach (var (line, cells, _, unreadable) in file.ReadAsync(cancellation))
        {
            totals.Add(line, cells);
            dates.ForEach(column => column.Add(line, cells));
            var error = unreadable;
            buffer.ResetWrittenCount();
            json.Reset();
            json.WriteStartObject();
            foreach (var (at, column) in places)
            {
                error ??= values.Write(json, column, cells[at]);
                if (
                    error is null
                    && column.Type is ColumnType.Number
                    && cells[at].AsSpan().Trim() is ['0', >= '0' and <= '9', ..]
                )
                {
                    warnings.Add(
                        line,
                        cells[at]!,
                        $"{column.Name} is a number column, so it loses leading zeros: use a string column to "
                            + "keep them."
                    );
                }
            }

            json.WriteEndObject();
            await json.FlushAsync(cancellation);
            var value = table.Columns is null
                ? Encoding.UTF8.GetBytes(cells[places[0].At] ?? "")
                : buffer.WrittenSpan.ToArray();
            yield return keys.Checked(
                new ImportedRow(line, keys.Next(cells), value)
                {
                    IsObject = true,
                    HasExportedKey = !options.MakesKeys,
                    Error = error,
                }
            );
        }

        totals.End();
        dates.ForEach(column => column.End(warnings));
    }

    /// <summary>Says why a file that lacks some columns may not overwrite rows, and what to do.</summary>
    internal static string DescribeLoss(IEnumerable<string> lacking, TableDefinition table) =>
        $"lacks {RowText.Printable(string.Join(", ", lacking))}, so existing rows would lose their values there: "
        + (table.Leaderless is null ? "--keep-existing writes only new rows, and " : "")
        + "--replace resets those columns";

    /// <summary>
    /// Matches the file's headings with the table's columns, and returns each column with its index in a record. It
    /// throws for an unknown heading other than the key's, and for a missing column that needs a value.
    /// </summary>
    private List<(int At, Column Column)> MatchColumns(CsvHeader header, Column[] columns, string[] names)
    {
        var places = new List<(int At, Column Column)>();
        string[] headings = [.. header.Headings.Select((heading, at) => header.Skipped.Contains(at) ? "" : heading)];
        foreach (var (at, heading) in header.Named)
        {
            // Names also match in another case. If several headings match one column, the exact one gets it.
            var index = CsvHeader.IndexOf(names, heading);
            if (index >= 0 && CsvHeader.IndexOf(headings, names[index]) == at)
            {
                places.Add((at, columns[index]));
            }
            else if (!header.Keys.Contains(at))
            {
                throw header.Error(
                    $"has {CsvFile.Show(heading)}, and the table has no "
                        + (
                            table.Columns is null
                                ? $"columns: it takes each row as JSON under the heading '{WholeRow}'"
                                : $"such column: it has {RowText.Printable(string.Join(", ", names))}"
                        )
                        + ". --skip-column leaves it out"
                );
            }
        }

        var lacking = columns.Except(places.Select(static place => place.Column));
        return lacking.FirstOrDefault(static column => column is { Nullable: false, Default: null }) is { } required
            ? throw header.Error($"lacks the column {CsvFile.Show(required.Name)}, " + "which has no default")
            : places;
    }
}
