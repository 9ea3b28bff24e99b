using System.Text.Json;
using RaftCluster.Client;
using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary>Splits the rows of a table into a cell for each column, for a terminal.</summary>
internal static class ColumnCells
{
    /// <summary>Long cells wrap, but a column narrower than this would be unreadable.</summary>
    private const int MinWidth = 12;

    /// <summary>Whether a table has columns; false if the node can't tell at once, or the token may not ask.</summary>
    internal static async Task<bool> HasColumnsAsync(
        RaftClusterClient client,
        string table,
        ReadOptions read,
        CancellationToken cancellation
    )
    {
        try
        {
            var definition = read.Revision is { } revision
                ? await client.Tables.GetAtAsync(table, revision, cancellation)
                : await client.Tables.GetAsync(table, new() { Consistency = Consistency.Local }, cancellation);
            return definition?.Columns is not null;
        }
        catch (RaftClusterException)
        {
            return false;
        }
    }

    /// <summary>The cells of a row, by the names of their columns. A JSON null gives an empty cell.</summary>
    internal static OrderedDictionary<string, (string Text, bool IsNumber)> Of(Row row, int maxLength)
    {
        var cells = new OrderedDictionary<string, (string Text, bool IsNumber)>(StringComparer.Ordinal);
        foreach (var member in RowText.Parsed(row.Value).EnumerateObject())
        {
            var text = member.Value.ValueKind switch
            {
                JsonValueKind.Null => "",
                JsonValueKind.String => RowText.Escaped(member.Value.GetString()!),
                _ => member.Value.GetRawText(),
            };
            cells[member.Name] = (RowText.Shortened(text, maxLength), member.Value.ValueKind is JsonValueKind.Number);
        }

        return cells;
    }

    /// <summary>How many of the first columns fit a terminal, if long cells wrap. It is at least two.</summary>
    internal static int CountFitting(string[] headings, List<string[]> rows, int width)
    {
        for (var at = 0; at < headings.Length; at++)
        {
            var widest = rows.Select(row => row[at].GetCellWidth()).DefaultIfEmpty().Max();
            width -= Math.Max(headings[at].TrimStart('>').Length, Math.Min(widest, MinWidth));
            if (width < 0 && at >= 2)
            {
                return at;
            }

            // The gap between two columns.
            width -= 2;
        }

        return headings.Length;
    }
}
