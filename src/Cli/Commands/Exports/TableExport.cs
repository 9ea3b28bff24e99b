using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Reads rows at one revision, and writes them for <c>export</c> and <c>row list --csv</c>.</summary>
internal sealed class TableExport(CommandContext context, RaftClusterClient client, ExportPlan plan)
{
    internal const string OtherFormats = "use --format json or ndjson";

    private long _rows;
    private long _expiring;
    private long _leased;
    private long _conflicting;

    /// <summary>Writes the export.</summary>
    /// <param name="options">How to read the rows.</param>
    /// <param name="file">The file to write; null for standard output, which takes no workbook.</param>
    internal async Task<ExportLine> WriteAsync(ReadOptions options, Stream? file)
    {
        var isJson = plan.Format is ExportFormat.Json or ExportFormat.Ndjson;
        if (plan.IsKv && !isJson)
        {
            throw new ArgumentException(
                plan.IsListing
                    ? "kv has no columns: 'raftctl export kv' writes it as JSON."
                    : $"Only JSON can hold the binary values and content types of kv: {OtherFormats}."
            );
        }

        var (table, revision) = await PinAsync(options);

        // A cluster that was never written to is at revision 0, which a read can't name.
        var rows = revision is 0 ? AsyncEnumerable.Empty<Row>() : ReadAsync(options with { Revision = revision }, file);
        if (isJson)
        {
            using var json = new JsonExport(plan);
            await json.WriteAsync(rows, context.Terminal, file);
        }
        else if (plan.Format is ExportFormat.Csv)
        {
            await new CsvExport(plan, table).WriteAsync(rows, context.Terminal, file);
        }
        else
        {
            await WorkbookExport.WriteAsync(rows, new RowCells(table, plan.Query), file!);
        }

        return new ExportLine(
            _rows,
            revision,
            isJson && _expiring > 0 ? _expiring : null,
            isJson && _leased > 0 ? _leased : null,
            _conflicting > 0 ? _conflicting : null
        );
    }

    /// <summary>
    /// Chooses the revision to export, and returns it with the table's definition at that revision. A leaderless table
    /// has no such revision.
    /// </summary>
    private async Task<(TableDefinition Table, long? Revision)> PinAsync(ReadOptions options)
    {
        var probe = plan.Query with { KeysOnly = true, Limit = 1, Sort = null, Columns = [] };
        var page = await (
            plan.IsKv
                ? client.ListPageAsync(probe, after: null, options, context.Cancellation)
                : client.Table(plan.Table).ListPageAsync(probe, after: null, options, context.Cancellation)
        );
        if (plan.IsKv)
        {
            return (new TableDefinition(), page.Revision);
        }

        // GetAtAsync needs a leader, and an export with --consistency local must work without one.
        var table = options.Revision is null
            ? await client.Tables.GetAsync(plan.Table, options, context.Cancellation)
            : null;
        if (table is { Leaderless: not null })
        {
            return (table, null);
        }

        table =
            table?.Revision <= page.Revision
                ? table
                : await client.Tables.GetAtAsync(plan.Table, page.Revision, context.Cancellation);
        return (
            table ?? throw new ArgumentException($"The table {plan.Table} was dropped during the export."),
            page.Revision
        );
    }

    /// <summary>Lists and counts the rows, and shows the progress.</summary>
    private async IAsyncEnumerable<Row> ReadAsync(ReadOptions options, Stream? file)
    {
        // Rows that go to the terminal show their own progress.
        var terminal = context.Terminal;
        var progress = new ProgressLine(terminal)
        {
            IsShown = !plan.IsListing && terminal.IsErrorInteractive && (file is not null || !terminal.IsInteractive),
        };
        var rows = plan.IsKv
            ? client.ListAsync(plan.Query, options, context.Cancellation)
            : client.Table(plan.Table).ListAsync(plan.Query, options, context.Cancellation);
        try
        {
            await foreach (var row in rows)
            {
                yield return row;
                _expiring += row.TimeLeft is null ? 0 : 1;
                _leased += row is { Lease: not null, TimeLeft: null } ? 1 : 0;
                _conflicting += row.Conflicts > 0 ? 1 : 0;
                if (++_rows % 256 == 0)
                {
                    progress.Show(Progress);
                }
            }
        }
        finally
        {
            progress.End(Progress);
        }
    }

    private FormattableString Progress(double seconds) => $"{_rows:N0} rows, {_rows / seconds:N0}/s";
}

/// <summary>
/// The result of an export. A leaderless table has no <c>Revision</c>. <c>Leased</c> counts the rows whose time left is
/// unknown, because only the leader knows it.
/// </summary>
internal sealed record ExportLine(long Exported, long? Revision, long? Expiring, long? Leased, long? Conflicting);
