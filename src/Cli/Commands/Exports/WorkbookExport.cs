using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Client;
using SpreadCheetah;
using SpreadCheetah.Styling;
using SpreadCheetah.Worksheets;

namespace RaftCluster.Cli;

/// <summary>Writes rows as a workbook, whose cells have types, so that a spreadsheet converts no text.</summary>
internal sealed partial class WorkbookExport
{
    // The limits of a sheet. It takes more columns than a table can have.
    private const int MaxRows = 1 << 20;
    private const int MaxCellLength = 32_767;
    private const int MaxDigits = 15;

    private readonly StyleId _text;
    private readonly StyleId _integer;

    private WorkbookExport(Spreadsheet book)
    {
        // The format of text keeps a cell from being converted when somebody edits it.
        _text = book.AddStyle(new Style { Format = NumberFormat.Standard(StandardNumberFormat.Text) });
        _integer = book.AddStyle(new Style { Format = NumberFormat.Standard(StandardNumberFormat.NoDecimalPlaces) });
    }

    /// <exception cref="ArgumentException">The rows exceed a limit of workbooks.</exception>
    internal static async Task WriteAsync(IAsyncEnumerable<Row> rows, RowCells cells, Stream file)
    {
        // Some readers need each cell's address.
        var options = new SpreadCheetahOptions { PreserveStringWhitespace = true, WriteCellReferenceAttributes = true };
        await using var book = await Spreadsheet.CreateNewAsync(file, options);
        var export = new WorkbookExport(book);
        await book.StartWorksheetAsync("rows", new WorksheetOptions { FrozenRows = 1, DefaultColumnWidth = 18 });
        var line = Array.ConvertAll(cells.Columns, column => export.TextCell(column.Name));
        await book.AddRowAsync(line);
        await foreach (var row in rows)
        {
            if (book.NextRowNumber > MaxRows)
            {
                throw new ArgumentException(
                    "A workbook can't hold more than 1,048,575 rows: export a part with --prefix, --where or --limit, "
                        + "or use another format."
                );
            }

            var values = cells.Of(row);
            for (var at = 0; at < line.Length; at++)
            {
                line[at] =
                    values[at].Text.Length <= MaxCellLength
                        ? export.CellOf(values[at])
                        : throw new ArgumentException(
                            $"A workbook can't hold the column {CsvFile.Show(cells.Columns[at].Name)} of the row "
                                + $"{CsvFile.Show(row.Key)}, which has more than 32,767 characters: use another format."
                        );
            }

            await book.AddRowAsync(line);
        }

        await book.FinishAsync();
    }

    /// <summary>The value of a JSON number; null if a spreadsheet would change it.</summary>
    private static double? ExactValueOf(string json)
    {
        var end = json.AsSpan().IndexOfAny('e', 'E');
        var digits = json.AsSpan(0, end < 0 ? json.Length : end).Trim("-0.");
        var value = double.Parse(json, CultureInfo.InvariantCulture);
        return digits.IsEmpty ? 0
            : digits.Length - digits.Count('.') <= MaxDigits && Math.Abs(value) is >= 1e-307 and < 1e308 ? value
            : null;
    }

    private Cell CellOf(RowCell cell) =>
        cell.Kind switch
        {
            JsonTokenType.Null => new Cell((string?)null),
            JsonTokenType.True or JsonTokenType.False => new Cell(cell.Kind is JsonTokenType.True),
            // Without a format, an integer of twelve digits is shown rounded.
            JsonTokenType.Number when ExactValueOf(cell.Text) is { } number => new Cell(
                number,
                double.IsInteger(number) && Math.Abs(number) is >= 1e11 and < 1e20 ? _integer : null
            ),
            _ => TextCell(cell.Text),
        };

    // SpreadCheetah drops the characters that XML forbids, although workbooks have an escape for them.
    private Cell TextCell(string text) =>
        new(
            NeedsEscape()
                .Replace(
                    text,
                    static found => string.Create(CultureInfo.InvariantCulture, $"_x{(int)found.ValueSpan[0]:X4}_")
                ),
            _text
        );

    /// <summary>Matches what XML forbids or normalizes, and an underscore that could begin an escape.</summary>
    [GeneratedRegex(@"[\x00-\x08\x0B-\x1F\uFFFE\uFFFF]|_(?=x[0-9A-Fa-f]{4})")]
    private static partial Regex NeedsEscape();
}
