using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Prints a listing of rows as a table, as tab-separated lines, or as NDJSON.</summary>
internal static class Listing
{
    /// <summary>The default number of rows on a terminal.</summary>
    internal const int Screenful = 100;

    /// <summary>The maximum displayed length of a key. A kv key could fill thousands of lines.</summary>
    private const int MaxKeyLength = 256;

    internal const int MaxPreviewLength = 60;

    /// <summary>The number of characters to buffer before printing.</summary>
    private const int BufferChars = 32 << 10;

    internal static async Task<int> CountAsync(CommandContext context, Task<long> counting)
    {
        var rows = await counting;
        await context.PrintAsync(
            new CountLine(rows),
            CliJson.Default.CountLine,
            rows.ToString(CultureInfo.InvariantCulture)
        );
        return ExitCodes.Ok;
    }

    /// <summary>Shows rows.</summary>
    /// <param name="context">The command.</param>
    /// <param name="query">The rows to list.</param>
    /// <param name="list">Lists them.</param>
    /// <param name="asJson">Whether their values are JSON, as a table's are, and not bytes.</param>
    /// <param name="hasColumns">Finds out whether their table has columns; null if it certainly has none.</param>
    internal static Task<int> ShowAsync(
        CommandContext context,
        RangeQuery query,
        Func<RangeQuery, IAsyncEnumerable<Row>> list,
        bool asJson,
        Func<Task<bool>>? hasColumns = null
    )
    {
        if (context.Json)
        {
            return JsonAsync(context, query, list(query), asJson);
        }

        if (context.Terminal.IsInteractive)
        {
            return TableAsync(context, query, list, asJson, hasColumns);
        }

        return LinesAsync(context, query, list(query));
    }

    private static Task<int> JsonAsync(
        CommandContext context,
        RangeQuery query,
        IAsyncEnumerable<Row> rows,
        bool asJson
    ) =>
        PrintAsync(
            context,
            rows,
            row =>
                asJson
                    ? JsonSerializer.Serialize(
                        RowText.JsonLine(row, withValue: !query.KeysOnly),
                        CliJson.Readable.JsonRowLine
                    )
                    : JsonSerializer.Serialize(RowText.Line(row, withValue: !query.KeysOnly), CliJson.Readable.RowLine)
        );

    private static Task<int> LinesAsync(CommandContext context, RangeQuery query, IAsyncEnumerable<Row> rows) =>
        PrintAsync(
            context,
            rows,
            row =>
                query.KeysOnly ? RowText.Escaped(row.Key)
                : row.IsFolder ? $"{RowText.Escaped(row.Key)}\t\t\t"
                : string.Create(
                    CultureInfo.InvariantCulture,
                    $"{RowText.Escaped(row.Key)}\t{row.Revision}\t{row.Version}\t{RowText.Field(row.Value)}"
                )
        );

    /// <summary>Prints a line for each row, in batches, until the reader closes the pipe.</summary>
    private static async Task<int> PrintAsync(
        CommandContext context,
        IAsyncEnumerable<Row> rows,
        Func<Row, string> lineOf
    )
    {
        var lines = new StringBuilder();
        try
        {
            await foreach (var row in rows)
            {
                _ = lines.Append(lineOf(row)).Append('\n');
                if (lines.Length >= BufferChars)
                {
                    await context.Terminal.Out.WriteAsync(lines);
                    _ = lines.Clear();
                    if (context.Terminal.IsReaderGone())
                    {
                        return ExitCodes.Ok;
                    }
                }
            }
        }
        catch (RaftClusterException)
        {
            // The rows before a corrupt one may be all that can be saved.
            await context.Terminal.Out.WriteAsync(lines);
            throw;
        }

        await context.Terminal.Out.WriteAsync(lines);
        return ExitCodes.Ok;
    }

    /// <summary>
    /// Draws the rows for a terminal. A table with columns gets a cell for each column, as far as they fit. Any other
    /// row gets its revision, its version and a preview of its value.
    /// </summary>
    private static async Task<int> TableAsync(
        CommandContext context,
        RangeQuery query,
        Func<RangeQuery, IAsyncEnumerable<Row>> list,
        bool asJson,
        Func<Task<bool>>? hasColumns
    )
    {
        var showsColumns = !query.KeysOnly && hasColumns is not null && await hasColumns();
        // One row more than shown tells whether there are more. Only a preview of each value is kept, to save memory.
        var rows = await list(query with { Limit = query.Limit ?? Screenful + 1 })
            .Select(row => (Row: row with { Value = default }, Cells: CellsOf(row)))
            .ToListAsync(context.Cancellation);
        var more = query.Limit is null && rows.Count > Screenful;
        rows = more ? rows[..Screenful] : rows;

        // A leading '>' marks a column of numbers.
        List<(string Heading, Func<int, string> Cell)> columns =
        [
            ("key", at => RowText.Shortened(RowText.Escaped(rows[at].Row.Key), MaxKeyLength)),
        ];
        if (!showsColumns)
        {
            columns.Add((">revision", at => rows[at].Row.IsFolder ? "" : Numbers.Format(rows[at].Row.Revision)));
            columns.Add((">version", at => rows[at].Row.IsFolder ? "" : Numbers.Format(rows[at].Row.Version)));
        }

        if (rows.Exists(static each => RowText.Expiry(each.Row).Length > 0))
        {
            columns.Add(("expires", at => RowText.Expiry(rows[at].Row)));
        }

        foreach (var name in rows.SelectMany(static each => each.Cells.Keys).Distinct())
        {
            var mark = rows.Exists(each => each.Cells.GetValueOrDefault(name).IsNumber) ? ">" : "";
            columns.Add((mark + RowText.Printable(name), at => rows[at].Cells.GetValueOrDefault(name).Text ?? ""));
        }

        string[] headings = [.. columns.Select(static column => column.Heading)];
        var lines = rows.Select((_, at) => columns.Select(column => column.Cell(at)).ToArray()).ToList();
        var width = context.Terminal.Canvas.Profile.Width;
        var shown = showsColumns ? ColumnCells.CountFitting(headings, lines, width) : headings.Length;
        var table = new ListOutput(context, "rows", headings[..shown]);
        lines.ForEach(cells => table.Add(cells[..shown]));
        table.End();
        if (shown < headings.Length)
        {
            var hidden = string.Join(", ", headings[shown..].Select(static heading => heading.TrimStart('>')));
            await context.Terminal.Error.WriteLineAsync($"The terminal is too narrow for {hidden}; --json shows all.");
        }

        if (more)
        {
            var counting = query.Separator is null ? ", --count counts them" : "";
            await context.Terminal.Error.WriteLineAsync(
                $"Showing the first {Screenful} rows; --limit shows more{counting}."
            );
        }

        return ExitCodes.Ok;

        OrderedDictionary<string, (string Text, bool IsNumber)> CellsOf(Row row) =>
            query.KeysOnly || row.IsFolder ? []
            : showsColumns ? ColumnCells.Of(row, MaxPreviewLength)
            : new() { ["value"] = (RowText.Preview(row.Value, MaxPreviewLength, asJson), false) };
    }
}
