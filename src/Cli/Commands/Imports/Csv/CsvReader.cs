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
internal sealed class CsvReader(Stream text, TableDefinition table, CsvOptions options, Func<Task<bool>> mayLoseValues)
    : IImportReader
{
    /// <summary>The one heading beside the keys for a table without columns. Its cells are whole rows.</summary>
    internal const string WholeRow = "value";

    public SortedSet<ImportFormat> Formats { get; } = [ImportFormat.Csv];

    public bool HasMore => false;

    public async IAsyncEnumerable<ImportedRow> ReadAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        var columns = table.Columns ?? [new Column(WholeRow, ColumnType.Object)];
        string[] names = [.. columns.Select(static column => column.Name)];
        var file = await CsvFile.OpenAsync(text, names, options, cancellation);
        var header = file.Header;
        var (places, unnamed) = MatchColumns(header, [.. columns], names);
        if (places.Count < names.Length && options.Generated is null && await mayLoseValues())
        {
            throw header.Error(DescribeLoss(names.Except(places.Select(static place => place.Column.Name)), table));
        }

        var values = places.ConvertAll(place => new CsvValues(place.Column, header.Line.Separator, options));
        var numericKeys = places.FindAll(place =>
            place.Column.Type is ColumnType.Number && header.Keys.Contains(place.At)
        );
        var keys = new CsvKeys(header.Keys, options);
        var buffer = new ArrayBufferWriter<byte>();
        await using var json = new Utf8JsonWriter(
            buffer,
            new JsonWriterOptions { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true }
        );
        await foreach (var record in file.ReadAsync(cancellation))
        {
            yield return RowOf(record);
        }

        ImportedRow RowOf(CsvRecord record)
        {
            var (line, cells, _, error) = record;
            error ??= CheckUnnamed(cells, unnamed);
            buffer.ResetWrittenCount();
            json.Reset();
            json.WriteStartObject();
            for (var at = 0; at < places.Count; at++)
            {
                error ??= values[at].Write(json, cells[places[at].At]);
            }

            json.WriteEndObject();
            json.Flush();
            var value = table.Columns is null
                ? Encoding.UTF8.GetBytes(cells[places[0].At] ?? "")
                : buffer.WrittenSpan.ToArray();
            foreach (var (place, _) in numericKeys)
            {
                cells[place] = CsvKeys.OfNumber(cells[place] ?? "");
            }

            return new ImportedRow(line, keys.Next(cells), value)
            {
                IsObject = true,
                HasExportedKey = !options.MakesKeys,
                Error = error,
            };
        }
    }

    /// <summary>Says why a file that lacks some columns may not overwrite rows, and what to do.</summary>
    internal static string DescribeLoss(IEnumerable<string> lacking, TableDefinition table) =>
        $"lacks {RowText.Printable(string.Join(", ", lacking))}, so existing rows would lose their values there: "
        + (table.Leaderless is null ? "--keep-existing writes only new rows, and " : "")
        + "--replace resets those columns";

    /// <summary>Rejects a cell without a heading or a column, except the row numbers of pandas and R.</summary>
    private static string? CheckUnnamed(string?[] cells, List<int> unnamed)
    {
        foreach (var at in unnamed)
        {
            if (cells[at] is { } cell && !string.IsNullOrWhiteSpace(cell) && !(at == 0 && cell.All(char.IsAsciiDigit)))
            {
                return $"its cell {at + 1}, {CsvFile.Show(cell)}, has no heading, and the table has no column "
                    + $"column_{at + 1}: --key '#{at + 1}' makes it the key; --skip-column '#{at + 1}' drops it";
            }
        }

        return null;
    }

    /// <summary>
    /// Matches the file's headings with the table's columns. It returns each column with its index in a record, and the
    /// other indexes that have no heading. It throws for an unknown heading other than the key's, and for a missing
    /// column that needs a value.
    /// </summary>
    private (List<(int At, Column Column)> Places, List<int> Unnamed) MatchColumns(
        CsvHeader header,
        Column[] columns,
        string[] names
    )
    {
        var (places, unnamed) = (new List<(int At, Column Column)>(), new List<int>());
        string[] headings = [.. header.Names.Select((heading, at) => header.Skipped.Contains(at) ? "" : heading)];
        foreach (var (at, heading) in header.Named)
        {
            // Names also match in another case. If several headings match one column, the exact one gets it.
            var index = CsvHeader.IndexOf(names, heading);
            if (index >= 0 && CsvHeader.IndexOf(headings, names[index]) == at)
            {
                places.Add((at, columns[index]));
            }
            else if (!header.Keys.Contains(at) && header.Line.Cells[at].Length == 0)
            {
                unnamed.Add(at);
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
                        + ". --skip-column leaves it out, and --header-line names another line"
                );
            }
        }

        var lacking = columns.Except(places.Select(static place => place.Column));
        return lacking.FirstOrDefault(static column => column is { Nullable: false, Default: null }) is { } required
            ? throw header.Error($"lacks the column {CsvFile.Show(required.Name)}, which has no default")
            : (places, unnamed);
    }
}
