using System.Buffers;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Writes rows as <see cref="CsvReader"/> reads them.</summary>
/// <remarks>The web console writes the same form, in csv.js.</remarks>
internal sealed class CsvExport(ExportPlan plan, TableDefinition table) : TextExport
{
    // Quote every usual separator, because a spreadsheet splits at that of its own locale, which may not be the comma.
    private static readonly SearchValues<char> _needQuotes = SearchValues.Create(",;\t|\"\r\n");

    private readonly RowCells _cells = new(table, plan.Query);

    /// <summary>Guards and quotes a cell.</summary>
    /// <param name="text">Its content.</param>
    /// <param name="guard">Which text gets an apostrophe.</param>
    /// <param name="marksText">Whether a guard or quotes must tell an import that the cell is text.</param>
    internal static string Write(string text, CsvGuard guard, bool marksText = false)
    {
        // An apostrophe of the text's own could be taken for a guard.
        var isGuarded = CsvCell.NeedsGuard(text, guard);
        var isQuoted = !isGuarded && (marksText || text is "" or ['\'', ..]);
        text = isGuarded ? "'" + text : text;
        return isQuoted || text.AsSpan().ContainsAny(_needQuotes) || text.AsSpan().Trim().Length < text.Length
            ? $"\"{text.Replace("\"", "\"\"", StringComparison.Ordinal)}\""
            : text;
    }

    protected override void Begin()
    {
        var header = string.Join(',', _cells.Columns.Select(column => Write(column.Name, plan.Guard)));
        _ = Encoding.UTF8.GetBytes($"{(plan.HasByteOrderMark ? "\uFEFF" : "")}{header}\n".AsSpan(), Pending);
    }

    protected override void Add(Row row)
    {
        // An import would give a permanent row the table's default time to live.
        if (!plan.IsListing && (row.Lease is not null || (row.TimeLeft ?? table.Leaderless?.TimeToLive) is not null))
        {
            throw new ArgumentException(
                $"CSV can't hold the expiry of the row {CsvFile.Show(row.Key)}: {TableExport.OtherFormats}, or "
                    + "'raftctl row list --csv', which leaves it out."
            );
        }

        var cells = _cells.Of(row);
        for (var at = 0; at < cells.Length; at++)
        {
            _ = Encoding.UTF8.GetBytes(TextOf(_cells.Columns[at], cells[at], isKey: at == 0).AsSpan(), Pending);
            Pending.Write(at < cells.Length - 1 ? ","u8 : "\n"u8);
        }
    }

    private string TextOf(Column column, RowCell cell, bool isKey) =>
        cell.Kind switch
        {
            // In a column of the type "any", text that looks like JSON, as "12" does, keeps its JSON quotes, so that an
            // import reads it as text again.
            JsonTokenType.String
                when column.Type is ColumnType.Any && CsvValues.KindOf(cell.Text) is not JsonTokenType.None => Write(
                JsonSerializer.Serialize(cell.Text, CliJson.Readable.String),
                CsvGuard.None
            ),
            JsonTokenType.String => Write(cell.Text, plan.Guard, MayBeMisread(column, cell.Text, isKey)),
            JsonTokenType.StartObject or JsonTokenType.StartArray => Write(cell.Text, CsvGuard.None),
            _ => cell.Text,
        };

    private static bool MayBeMisread(Column column, string text, bool isKey) =>
        isKey
            ? text == column.Name || CsvFile.IsTotal(text)
            : column.Type is ColumnType.Any
                || (column.Format is not Column.TimeFormat && CsvProposal.KindOf(text.Trim()) is not CellKind.Text);
}
