using System.Buffers;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Writes rows as <see cref="CsvReader"/> reads them.</summary>
internal sealed class CsvExport(ExportPlan plan, TableDefinition table) : TextExport
{
    private readonly RowCells _cells = new(table, plan.Query.KeysOnly);

    protected override void Begin()
    {
        var header = string.Join(',', _cells.Columns.Select(column => CsvCell.Write(column.Name, plan.Guard)));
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
            _ = Encoding.UTF8.GetBytes(TextOf(_cells.Columns[at], cells[at]).AsSpan(), Pending);
            Pending.Write(at < cells.Length - 1 ? ","u8 : "\n"u8);
        }
    }

    private string TextOf(Column column, RowCell cell) =>
        cell.Kind switch
        {
            // In a column of the type "any", text that looks like JSON, as "12" does, keeps its JSON quotes, so that an
            // import reads it as text again.
            JsonTokenType.String
                when column.Type is ColumnType.Any && CsvValues.KindOf(cell.Text) is not JsonTokenType.None =>
                CsvCell.Write(JsonSerializer.Serialize(cell.Text, CliJson.Readable.String), CsvGuard.None),
            JsonTokenType.String => CsvCell.Write(cell.Text, plan.Guard),
            JsonTokenType.StartObject or JsonTokenType.StartArray => CsvCell.Write(cell.Text, CsvGuard.None),
            _ => cell.Text,
        };
}
