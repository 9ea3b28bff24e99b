using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl row list --csv</c>: prints rows as <see cref="CsvReader"/> reads them.</summary>
internal static class CsvListing
{
    internal static async Task<int> PrintAsync(
        CommandContext context,
        RaftClusterClient client,
        string name,
        RangeQuery query,
        ReadOptions options,
        CsvGuard guard,
        bool hasByteOrderMark
    )
    {
        if (name == "kv")
        {
            throw new ArgumentException("kv has no columns: 'raftctl export kv' writes it as JSON.");
        }

        var table = options.Revision is { } revision
            ? await client.Tables.GetAtAsync(name, revision, cancellation: context.Cancellation)
            : await client.Tables.GetAsync(name, cancellation: context.Cancellation);
        if (table is null)
        {
            return context.Fail(ExitCodes.NotFound, "table-absent", $"there is no table '{name}'");
        }

        var header = HeaderOf(table, guard, query.KeysOnly);
        await context.Terminal.Out.WriteAsync($"{(hasByteOrderMark ? "\uFEFF" : "")}{header}\n");
        return await Listing.PrintAsync(
            context,
            client.Table(name).ListAsync(query, options, context.Cancellation),
            row =>
                RowText.ForDisplay(
                    context.Terminal,
                    query.KeysOnly ? CsvCell.Write(row.Key, guard) : LineOf(row, table, guard)
                )
        );
    }

    internal static string HeaderOf(TableDefinition table, CsvGuard guard, bool keysOnly)
    {
        string[] names = [.. table.Columns?.Select(static column => column.Name) ?? [CsvReader.WholeRow]];
        string[] headings = [CsvCell.KeyHeading(names), .. keysOnly ? [] : names];
        return string.Join(',', headings.Select(heading => CsvCell.Write(heading, guard)));
    }

    internal static string LineOf(Row row, TableDefinition table, CsvGuard guard)
    {
        using var json = JsonDocument.Parse(row.Value);
        var cells = table.Columns?.Select(column =>
            json.RootElement.TryGetProperty(column.Name, out var value) ? CellOf(column, value, guard) : ""
        );
        return string.Join(
            ',',
            (cells ?? [CsvCell.Write(row.Text, CsvGuard.None)]).Prepend(CsvCell.Write(row.Key, guard))
        );
    }

    private static string CellOf(Column column, JsonElement value, CsvGuard guard) =>
        value.ValueKind switch
        {
            JsonValueKind.Null => "",
            JsonValueKind.Number => value.GetRawText(),
            // Text is written as it is, except in a column of the type "any" if it looks like JSON, as "12" does. It
            // then keeps its JSON quotes, so that an import reads it as text again.
            JsonValueKind.String
                when value.GetString() is { } text
                    && (column.Type is ColumnType.Text || CsvValues.KindOf(text) is JsonTokenType.None) =>
                CsvCell.Write(text, guard),
            _ => CsvCell.Write(value.GetRawText(), CsvGuard.None),
        };
}
