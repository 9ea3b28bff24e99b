using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Reads the rows of a table at one revision, and writes them in a format that keeps them unchanged.</summary>
internal sealed class TableExport(
    CommandContext context,
    RaftClusterClient client,
    string name,
    ExportFormat format,
    RangeQuery query
)
{
    private const int BufferChars = 64 << 10;
    private const string OtherFormats = "use --format json or ndjson";

    /// <summary>Ends output that can't be taken back. Its unclosed quote is an error in both CSV and JSON.</summary>
    private const string Incomplete = "\"raftctl: this export is incomplete\n";

    private readonly StringBuilder _pending = new();
    private long _rows;
    private long _expiring;
    private long _leased;
    private long _conflicting;

    private bool IsKv => name == "kv";

    /// <summary>Writes the export.</summary>
    /// <param name="options">How to read the rows.</param>
    /// <param name="file">The file to write; null for standard output.</param>
    internal async Task<ExportLine> WriteAsync(ReadOptions options, Stream? file)
    {
        if (IsKv && format is ExportFormat.Csv)
        {
            throw new ArgumentException($"CSV can't hold the binary values and content types of kv: {OtherFormats}.");
        }

        var (table, revision) = await PinAsync(options);
        options = options with { Revision = revision };

        // A cluster that was never written to is at revision 0, which a read can't name.
        var rows =
            revision is 0 ? AsyncEnumerable.Empty<Row>()
            : IsKv ? client.ListAsync(query, options, context.Cancellation)
            : client.Table(name).ListAsync(query, options, context.Cancellation);
        try
        {
            await WriteRowsAsync(table, rows, file);
        }
        catch (Exception failed) when (file is null && !context.Terminal.IsInteractive && failed is not OutputException)
        {
            _ = _pending.Clear().Append(Incomplete);
            await FlushAsync(file);
            throw;
        }

        return new ExportLine(
            _rows,
            revision,
            _expiring > 0 ? _expiring : null,
            _leased > 0 ? _leased : null,
            _conflicting > 0 ? _conflicting : null
        );
    }

    /// <summary>
    /// Chooses the revision to export, and returns it with the table's definition at that revision. A leaderless table
    /// has no such revision.
    /// </summary>
    private async Task<(TableDefinition Table, long? Revision)> PinAsync(ReadOptions options)
    {
        var probe = query with { KeysOnly = true, Limit = 1 };
        var page = await (
            IsKv
                ? client.ListPageAsync(probe, after: null, options, context.Cancellation)
                : client.Table(name).ListPageAsync(probe, after: null, options, context.Cancellation)
        );
        if (IsKv)
        {
            return (new TableDefinition(), page.Revision);
        }

        // GetAtAsync needs a leader, and an export with --consistency local must work without one.
        var table = options.Revision is null ? await client.Tables.GetAsync(name, options, context.Cancellation) : null;
        if (table is { Leaderless: not null })
        {
            return (table, null);
        }

        table =
            table?.Revision <= page.Revision
                ? table
                : await client.Tables.GetAtAsync(name, page.Revision, context.Cancellation);
        return (
            table ?? throw new ArgumentException($"The table {name} was dropped during the export."),
            page.Revision
        );
    }

    private async Task WriteRowsAsync(TableDefinition table, IAsyncEnumerable<Row> rows, Stream? file)
    {
        // Rows that go to the terminal show their own progress.
        var terminal = context.Terminal;
        var progress = new ProgressLine(terminal)
        {
            IsShown = terminal.IsErrorInteractive && (file is not null || !terminal.IsInteractive),
        };
        _ = _pending.Append(
            format switch
            {
                ExportFormat.Csv => CsvListing.HeaderOf(table, CsvGuard.Formulas, keysOnly: false) + "\n",
                ExportFormat.Json => "[",
                _ => "",
            }
        );
        try
        {
            await foreach (var row in rows)
            {
                _ = format switch
                {
                    ExportFormat.Csv => _pending.Append(CsvOf(row, table)).Append('\n'),
                    ExportFormat.Json => _pending.Append(_rows == 0 ? "\n" : ",\n").Append(JsonOf(row)),
                    _ => _pending.Append(JsonOf(row)).Append('\n'),
                };
                _rows++;
                _expiring += row.TimeLeft is null ? 0 : 1;
                _leased += row is { Lease: not null, TimeLeft: null } ? 1 : 0;
                _conflicting += row.Conflicts > 0 ? 1 : 0;
                if (_pending.Length >= BufferChars)
                {
                    await FlushAsync(file);
                    progress.Show(Progress);
                }
            }

            _ = _pending.Append(format is ExportFormat.Json ? "\n]\n" : "");
            await FlushAsync(file);
        }
        finally
        {
            progress.End(Progress);
        }
    }

    private FormattableString Progress(double seconds) => $"{_rows:N0} rows, {_rows / seconds:N0}/s";

    private static string CsvOf(Row row, TableDefinition table) =>
        // An import would give a permanent row the table's default time to live.
        row.Lease
            is not null
        || row.TimeLeft is not null
        || table.Leaderless?.TimeToLive is not null
            ? throw new ArgumentException(
                $"CSV can't hold the expiry of the row {CsvFile.Show(row.Key)}: {OtherFormats}, or "
                    + "'raftctl row list --csv', which leaves it out."
            )
            : CsvListing.LineOf(row, table, CsvGuard.Formulas);

    // The revision tells an import that the row was exported, so that it needs no --format and keeps its expiry.
    private string JsonOf(Row row)
    {
        var hasBytes = IsKv && !System.Text.Unicode.Utf8.IsValid(row.Value.Span);
        var line = new ExportedRow(
            RowText.ForDisplay(row.Key),
            KeyText.HasBytes(row.Key) ? KeyText.ToBytes(row.Key) : null,
            hasBytes ? null
                : IsKv ? JsonSerializer.SerializeToElement(row.Text, CliJson.Readable.String)
                : RowText.Parsed(row.Value),
            hasBytes ? row.Value.ToArray() : null,
            IsKv ? row.ContentType : null,
            row.Revision,
            row.Lease,
            (long?)row.TimeLeft?.TotalMilliseconds
        );
        return JsonSerializer.Serialize(line, CliJson.Readable.ExportedRow);
    }

    // Ctrl-C does not cancel a write, so that the output ends after a whole row.
    private async Task FlushAsync(Stream? file)
    {
        var text = file is null ? RowText.ForDisplay(context.Terminal, _pending.ToString()) : _pending.ToString();
        _ = _pending.Clear();
        await (file ?? context.Terminal.OutBytes).WriteAsync(Encoding.UTF8.GetBytes(text), CancellationToken.None);
    }
}

/// <summary>A row of an export. A key or a value of <c>kv</c> that is not UTF-8 is given in base64.</summary>
internal sealed record ExportedRow(
    string Key,
    byte[]? Key64,
    JsonElement? Value,
    byte[]? Value64,
    string? ContentType,
    long Revision,
    long? Lease,
    long? TtlMs
);

/// <summary>
/// The result of an export. A leaderless table has no <c>Revision</c>. <c>Leased</c> counts the rows whose time left is
/// unknown, because only the leader knows it.
/// </summary>
internal sealed record ExportLine(long Exported, long? Revision, long? Expiring, long? Leased, long? Conflicting);
