using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The part of <c>raftctl import</c> for a file or a pipe. All rows are checked before the first is written, so that a
/// mistake changes nothing. For a new table, the input is read once before that, to infer its columns.
/// </summary>
internal sealed class FileImport(
    CommandContext context,
    RaftClusterClient client,
    ImportPlan plan,
    ImportSource source,
    CsvOptions options
)
{
    // The table as it was before the import; null if it is missing, or is kv.
    private TableDefinition? _existing;
    private bool _hasListedRows;

    private bool Creates => options.Creates && plan.HasColumns && _existing is null;

    // Only the whole file shows whether "NA" stands among codes there. A second run must store the same as the first.
    private bool MayHaveCodes =>
        _existing?.Columns?.Any(static each => each is { Type: ColumnType.Text, Format: null, Nullable: true }) is true;

    /// <summary>Imports the rows that a program has exported. A null format is detected from the rows.</summary>
    internal async Task<int> ExportAsync(ImportFormat? format)
    {
        _existing = plan.HasColumns ? await FindTableAsync() : null;
        return await JsonAsync((text, table) => new ImportReader(text, format, new(options.Skipped, table)));
    }

    /// <summary>Imports each object of a JSON file as a row.</summary>
    internal async Task<int> ObjectsAsync() =>
        await FindTargetAsync("An import with --key or --generate-keys")
        ?? await JsonAsync((text, table) => new JsonObjectReader(text, table, options, MayLoseValuesAsync));

    internal async Task<int> CsvAsync()
    {
        if (await FindTargetAsync("A CSV import") is { } failed)
        {
            return failed;
        }

        var (table, chosen) =
            _existing is null || (options.Creates && MayHaveCodes)
                ? await ReadAheadAsync(text => CsvProposal.ReadAsync(text, _existing, options, context.Cancellation))
                : (_existing, options);
        return await ImportAsync(text => new CsvReader(text, table, chosen, MayLoseValuesAsync), table, null);
    }

    private async Task<int> JsonAsync(Func<Stream, TableDefinition, IImportReader> readerOf)
    {
        var (table, proposal) = (_existing ?? new TableDefinition(), new JsonProposal(options));
        if (Creates)
        {
            table = await ReadAheadAsync(async text =>
            {
                await foreach (var row in readerOf(text, new TableDefinition()).ReadAsync(context.Cancellation))
                {
                    if (plan.Matches(row) && !plan.LeavesOut(row) && Checked(row, earlier: null).Error is null)
                    {
                        proposal.Add(row);
                    }
                }

                return proposal.Decide();
            });
        }

        return await ImportAsync(text => readerOf(text, table), table, proposal.WhyNoColumns);
    }

    /// <summary>Finds the table for CSV or JSON objects. Returns an exit code if the import can't go on.</summary>
    private async Task<int?> FindTargetAsync(string import)
    {
        if (!plan.HasColumns)
        {
            throw new ArgumentException($"{import} requires a target table: specify --table.");
        }

        _existing = await FindTableAsync();
        if (_existing is null && !options.Creates)
        {
            var hint = "Add --create to create the table, with columns inferred from the file.";
            return context.Fail(ExitCodes.NotFound, "table-absent", $"there is no table '{plan.Table}'", hint);
        }

        return options.Generated is GeneratedKeys.Number && await MayLoseValuesAsync()
            ? throw new InvalidDataException(
                "the table has rows, and the generated row numbers could overwrite them: use --replace to "
                    + "allow that, or --generate-keys uuid to add new rows"
            )
            : null;
    }

    private Task<TableDefinition?> FindTableAsync() =>
        client.Tables.GetAsync(plan.Table!, cancellation: context.Cancellation);

    /// <summary>Whether the import could overwrite rows, which would lose the columns that the file lacks.</summary>
    private async Task<bool> MayLoseValuesAsync()
    {
        if (_existing is null || plan.KeepsExisting || options.Replaces)
        {
            return false;
        }

        var keys = new RangeQuery
        {
            Prefix = plan.To ?? plan.Prefix,
            KeysOnly = true,
            Limit = 1,
        };
        return await client
            .Table(plan.Table!)
            .ListAsync(keys, cancellation: context.Cancellation)
            .AnyAsync(context.Cancellation);
    }

    private async Task<int> ImportAsync(
        Func<Stream, IImportReader> readerOf,
        TableDefinition table,
        string? whyNoColumns
    )
    {
        using var rows = new CheckedRows(options.LastWins);
        var reader = await ReadAsync(text => CheckAsync(readerOf(text), rows));
        if (Creates)
        {
            var onlyNew = new WriteOptions { When = Precondition.Absent, ThrowOnRefusal = true };
            _ = await client.Tables.DefineAsync(plan.Table!, table, onlyNew, context.Cancellation);
            await context.Terminal.Error.WriteLineAsync(
                whyNoColumns is null
                    ? $"Created the table {plan.Table}: {ColumnText.Of(table)}"
                    : $"Created the table {plan.Table} without columns, because {RowText.Printable(whyNoColumns)}. It "
                        + "takes any JSON object as a row."
            );
        }

        var run = new ImportRun(context, client, plan with { Batches = plan.Batches || _hasListedRows }, rows);
        return await run.WriteAsync(reader);
    }

    private async Task<IImportReader> CheckAsync(IImportReader reader, CheckedRows rows)
    {
        await foreach (var row in reader.ReadAsync(context.Cancellation))
        {
            if (plan.Matches(row))
            {
                _hasListedRows |= row.IsListed;
                rows.Add(
                    plan.LeavesOut(row)
                        ? row with
                        {
                            Error = "it had a lease",
                        }
                        : Checked(row, options.Generated is null ? rows : null)
                );
            }
        }

        return reader;
    }

    /// <summary>Returns the row with what is wrong with it, if such rows are to be skipped.</summary>
    /// <param name="row">A row that is to be written.</param>
    /// <param name="earlier">The rows whose keys it may not repeat.</param>
    /// <exception cref="InvalidDataException">The row stops the import.</exception>
    private ImportedRow Checked(ImportedRow row, CheckedRows? earlier)
    {
        var error = plan.Validate(row);
        if (error is null && earlier?.FindEarlier(row) is { } line)
        {
            error =
                $"a row on line {line} has the same key: --last-wins keeps the last row of each key, and --key a,b "
                + "makes a key of several columns";
        }

        return error is null ? row
            : plan.SkipsRejected ? row with { Error = error }
            : throw new InvalidDataException(
                $"{ImportRun.DescribeRow(row)} can't be written, so nothing was imported: {error}"
            );
    }

    /// <summary>Reads the input before the pass that checks it, and rewinds it.</summary>
    private async Task<T> ReadAheadAsync<T>(Func<Stream, Task<T>> read)
    {
        await source.MakeRewindableAsync(context);
        var result = await ReadAsync(read);
        source.Stream.Position = 0;
        return result;
    }

    private async Task<T> ReadAsync<T>(Func<Stream, Task<T>> read)
    {
        await using var text = await Utf8Text.OpenAsync(source.Stream, options.Encoding, context.Cancellation);

        // The source of a pipe may be using the terminal.
        var progress = new ProgressLine(context.Terminal)
        {
            IsShown = context.Terminal.IsInteractive && source.CanRewind,
        };
        return await progress.WhileAsync(Task.Run(() => read(text)), static () => "checking the file");
    }
}
