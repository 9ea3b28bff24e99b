using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The part of <c>raftctl import</c> for a file or a pipe. A file is read twice: first to validate all rows, so that a
/// mistake changes nothing, and then to write them. A pipe can't be rewound, and is written as it arrives.
/// </summary>
internal sealed class FileImport(
    CommandContext context,
    RaftClusterClient client,
    ImportPlan plan,
    ImportSource source,
    CsvOptions options
)
{
    /// <summary>The number of concurrent writes, which the client batches into shared requests.</summary>
    private const int Concurrency = 512;

    private readonly CsvWarnings _warnings = new(context.Terminal.Error);

    // The table as it was before the import; null if it is missing, or was not needed.
    private TableDefinition? _existing;
    private Task<bool>? _hadRows;

    /// <summary>Imports the rows that a program has exported. A null format is detected from the rows.</summary>
    internal async Task<int> ExportAsync(ImportFormat? format)
    {
        if (options.HasUniqueKeys)
        {
            throw new ArgumentException("For JSON, --unique-keys requires --key.");
        }

        IImportReader ReaderOf(Stream text) => new ImportReader(text, format, new(options.Skipped, _warnings));
        if (!options.Creates || !plan.HasColumns || await FindTableAsync())
        {
            return await WriteAsync(ReaderOf, await CheckAsync(ReaderOf));
        }

        var proposal = new JsonProposal(options);
        var total = await CheckAsync(ReaderOf, proposal.Add);
        await CreateAsync(proposal.Decide(), proposal.WhyNoColumns);
        return await WriteAsync(ReaderOf, total);
    }

    /// <summary>Imports each object of a JSON file as a row.</summary>
    internal async Task<int> ObjectsAsync()
    {
        if (await FindTargetAsync("An import with --key or --generate-keys") is { } failed)
        {
            return failed;
        }

        var table = _existing ?? new TableDefinition();
        IImportReader ReaderOf(Stream text) =>
            new JsonObjectReader(text, table, options, MayLoseValuesAsync, source.CanRewind);
        if (_existing is not null)
        {
            return await WriteAsync(ReaderOf, await CheckAsync(ReaderOf));
        }

        var proposal = new JsonProposal(options);
        var total = await CheckAsync(ReaderOf, proposal.Add);
        table = proposal.Decide();

        // The rows fit the columns that were inferred from them, but perhaps not those that the user has stated.
        total = options.Columns is [] ? total : await CheckAsync(ReaderOf);
        await CreateAsync(table, proposal.WhyNoColumns);
        return await WriteAsync(ReaderOf, total);
    }

    internal async Task<int> CsvAsync()
    {
        if (await FindTargetAsync("A CSV import") is { } failed)
        {
            return failed;
        }

        var table =
            _existing
            ?? await ReadAheadAsync(text => CsvProposal.ReadAsync(text, options, _warnings, context.Cancellation));
        IImportReader ReaderOf(Stream text) => new CsvReader(text, table, options, _warnings, MayLoseValuesAsync);
        var total = await CheckAsync(ReaderOf);
        if (_existing is null)
        {
            await CreateAsync(table, whyNoColumns: null);
        }

        return await WriteAsync(ReaderOf, total);
    }

    /// <summary>Finds the table for CSV or JSON objects. Returns an exit code if the import can't go on.</summary>
    private async Task<int?> FindTargetAsync(string import)
    {
        if (!plan.HasColumns)
        {
            throw new ArgumentException($"{import} requires a target table: specify --table.");
        }

        if (!await FindTableAsync() && !options.Creates)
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

    /// <summary>Returns whether the table exists. To create it, all rows must be read before they are written.</summary>
    private async Task<bool> FindTableAsync()
    {
        _existing = await client.Tables.GetAsync(plan.Table!, cancellation: context.Cancellation);
        if (_existing is null && options.Creates)
        {
            await source.MakeRewindableAsync(context);
        }

        return _existing is not null;
    }

    private async Task CreateAsync(TableDefinition table, string? whyNoColumns)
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

    /// <summary>
    /// Whether the import could overwrite existing rows, which would lose the columns that the file lacks. The first
    /// answer is kept, so that the import's own rows don't count.
    /// </summary>
    private async Task<bool> MayLoseValuesAsync() =>
        _existing is not null && !plan.KeepsExisting && !options.Replaces && await (_hadRows ??= HasRowsAsync());

    private async Task<bool> HasRowsAsync()
    {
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

    private async Task<int> WriteAsync(Func<Stream, IImportReader> readerOf, long? total)
    {
        await using var text = await Utf8Text.OpenAsync(source.Stream, options.Encoding, context.Cancellation);
        return await new ImportRun(context, client, plan, total).WriteAsync(readerOf(text), Concurrency);
    }

    /// <summary>Validates the entire file before anything is written. A pipe is written as it arrives.</summary>
    /// <param name="readerOf">Reads the rows.</param>
    /// <param name="inspect">Gets each valid row that is to be written.</param>
    /// <returns>How many rows are to be written; null for a pipe.</returns>
    private async Task<long?> CheckAsync(Func<Stream, IImportReader> readerOf, Action<ImportedRow>? inspect = null) =>
        source.CanRewind ? await ReadAheadAsync(text => CountAsync(readerOf(text), inspect)) : null;

    private async Task<long> CountAsync(IImportReader reader, Action<ImportedRow>? inspect)
    {
        var rows = 0L;
        await foreach (var row in reader.ReadAsync(context.Cancellation))
        {
            // Skip the rows outside the prefix, and those that had a lease and have no usable remaining time.
            if (!plan.Matches(row) || plan.LeavesOut(row))
            {
                continue;
            }

            rows++;
            if (plan.Validate(row) is not { } error)
            {
                inspect?.Invoke(row);
            }
            else if (!plan.SkipsRejected)
            {
                throw new InvalidDataException(
                    $"{ImportRun.DescribeRow(row)} can't be written, so nothing was imported: {error}"
                );
            }
        }

        return rows;
    }

    /// <summary>Reads the file once, before the pass that writes it, and rewinds it.</summary>
    private async Task<T> ReadAheadAsync<T>(Func<Stream, Task<T>> read)
    {
        await using var text = await Utf8Text.OpenAsync(source.Stream, options.Encoding, context.Cancellation);
        var result = await new ProgressLine(context.Terminal).WhileAsync(
            Task.Run(() => read(text)),
            static () => "checking the file"
        );
        source.Stream.Position = 0;
        return result;
    }
}
