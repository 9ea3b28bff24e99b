using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Prints a listing of rows as a table, as tab-separated lines, or as NDJSON.</summary>
internal static class Listing
{
    /// <summary>The default number of rows on a terminal.</summary>
    private const int Screenful = 100;

    /// <summary>The maximum displayed length of a key. A kv key could fill thousands of lines.</summary>
    private const int MaxKeyLength = 256;

    /// <summary>The maximum displayed length of a value in a table.</summary>
    private const int MaxPreviewLength = 60;

    /// <summary>The number of characters to buffer before printing.</summary>
    private const int BufferChars = 32 << 10;

    internal static async Task<int> CountAsync(CommandContext context, Task<long> counting)
    {
        var rows = await counting;
        await context.Terminal.Out.WriteLineAsync(
            context.Json
                ? JsonSerializer.Serialize(new CountLine(rows), CliJson.Default.CountLine)
                : rows.ToString(CultureInfo.InvariantCulture)
        );
        return ExitCodes.Ok;
    }

    /// <summary>Shows rows.</summary>
    /// <param name="context">The command.</param>
    /// <param name="query">The rows to list.</param>
    /// <param name="list">Lists them.</param>
    /// <param name="asJson">Whether their values are JSON, as a table's are, and not bytes.</param>
    internal static Task<int> ShowAsync(
        CommandContext context,
        RangeQuery query,
        Func<RangeQuery, IAsyncEnumerable<Row>> list,
        bool asJson
    )
    {
        if (context.Json)
        {
            return JsonAsync(context, query, list(query), asJson);
        }

        if (context.Terminal.IsInteractive)
        {
            return TableAsync(context, query, list, asJson);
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
                query.KeysOnly
                    ? RowText.Escaped(row.Key)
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

        await context.Terminal.Out.WriteAsync(lines);
        return ExitCodes.Ok;
    }

    private static async Task<int> TableAsync(
        CommandContext context,
        RangeQuery query,
        Func<RangeQuery, IAsyncEnumerable<Row>> list,
        bool asJson
    )
    {
        // One row more than shown tells whether there are more. Only a preview of each value is kept, to save memory.
        var rows = await list(query with { Limit = query.Limit ?? Screenful + 1 })
            .Select(row =>
                (Row: row with { Value = default }, Preview: RowText.Preview(row.Value, MaxPreviewLength, asJson))
            )
            .ToListAsync(context.Cancellation);
        var more = query.Limit is null && rows.Count > Screenful;
        var shown = more ? Screenful : rows.Count;
        var expires = rows.Take(shown).Any(static each => RowText.Expiry(each.Row).Length > 0);
        // A leading '>' marks a column of numbers. A null leaves its column out, here and in the cells.
        string?[] headings =
        [
            "key",
            ">revision",
            ">version",
            expires ? "expires" : null,
            query.KeysOnly ? null : "value",
        ];
        var table = new ListOutput(context, "rows", [.. headings.OfType<string>()]);
        foreach (var (row, preview) in rows.Take(shown))
        {
            string?[] cells =
            [
                RowText.Shortened(RowText.Escaped(row.Key), MaxKeyLength),
                row.Revision.ToString(CultureInfo.InvariantCulture),
                row.Version.ToString(CultureInfo.InvariantCulture),
                expires ? RowText.Expiry(row) : null,
                query.KeysOnly ? null : preview,
            ];
            table.Add([.. cells.OfType<string>()]);
        }

        table.End();
        if (more)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"The first {Screenful} rows; --limit shows more, --count counts them."
            );
        }

        return ExitCodes.Ok;
    }
}
