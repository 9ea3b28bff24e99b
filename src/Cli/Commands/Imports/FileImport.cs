using System.Text;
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
    Stream source,
    Encoding? encoding,
    bool canRewind
)
{
    /// <summary>The number of concurrent writes, which the client batches into shared requests.</summary>
    private const int Concurrency = 512;

    /// <summary>Imports JSON. A null format is detected from the rows.</summary>
    internal async Task<int> JsonAsync(ImportFormat? format)
    {
        IImportReader ReaderOf(Stream text) => new ImportReader(text, format);
        return await WriteAsync(ReaderOf, await CheckAsync(ReaderOf));
    }

    internal async Task<int> CsvAsync(CsvOptions options)
    {
        if (!plan.HasColumns)
        {
            throw new ArgumentException("A CSV import requires a target table: specify --table.");
        }

        var existing = await client.Tables.GetAsync(plan.Table!, cancellation: context.Cancellation);
        if (existing is null && !options.Creates)
        {
            var hint = "Add --create to create the table, with columns inferred from the file.";
            return context.Fail(ExitCodes.NotFound, "table-absent", $"there is no table '{plan.Table}'", hint);
        }

        if (existing is null && !canRewind)
        {
            throw new ArgumentException("--create reads the rows twice, so it needs a file and not a pipe.");
        }

        var warnings = new CsvWarnings(context.Terminal.Error);
        var table =
            existing
            ?? await ReadAheadAsync(text => CsvProposal.ReadAsync(text, options, warnings, context.Cancellation));
        IImportReader ReaderOf(Stream text) => new CsvReader(text, table, options, warnings, MayLoseValuesAsync);
        var total = await CheckAsync(ReaderOf);
        if (existing is null)
        {
            var onlyNew = new WriteOptions { When = Precondition.Absent, ThrowOnRefusal = true };
            _ = await client.Tables.DefineAsync(plan.Table!, table, onlyNew, context.Cancellation);
            await context.Terminal.Error.WriteLineAsync($"Created the table {plan.Table}: {ColumnText.Of(table)}");
        }

        return await WriteAsync(ReaderOf, total);

        // Whether the import could overwrite existing rows, which would lose the columns that the file lacks.
        async Task<bool> MayLoseValuesAsync() =>
            existing is not null && !plan.KeepsExisting && !options.Replaces && await HasRowsAsync();
    }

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
        await using var text = await InputText.Utf8Async(source, encoding, context.Cancellation);
        return await new ImportRun(context, client, plan, total).WriteAsync(readerOf(text), Concurrency);
    }

    /// <summary>Validates the entire file before anything is written. A pipe is written as it arrives.</summary>
    /// <returns>How many rows are to be written; null for a pipe.</returns>
    private async Task<long?> CheckAsync(Func<Stream, IImportReader> readerOf) =>
        canRewind ? await ReadAheadAsync(text => CountAsync(readerOf(text))) : null;

    private async Task<long> CountAsync(IImportReader reader)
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
            if (!plan.SkipsRejected && plan.Validate(row) is { } error)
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
        await using var text = await InputText.Utf8Async(source, encoding, context.Cancellation);
        var result = await new ProgressLine(context.Terminal).WhileAsync(
            Task.Run(() => read(text)),
            static () => "checking the file"
        );
        source.Position = 0;
        return result;
    }
}
