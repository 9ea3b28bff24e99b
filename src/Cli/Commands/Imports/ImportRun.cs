using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Writes the checked rows of an import, and counts the results. One loop reads and filters the rows, and many writes
/// run concurrently. The first failure ends the import, unless it concerns one row and the plan skips such rows.
/// </summary>
internal sealed class ImportRun(
    CommandContext context,
    RaftClusterClient client,
    ImportPlan plan,
    CheckedRows checkedRows
)
{
    /// <summary>The number of concurrent writes, which the client gathers into shared requests.</summary>
    private const int Concurrency = 512;
    private const int BatchRows = 1_000;
    private const int BatchBytes = 512 << 10;

    private static readonly TimeSpan _minTtl = TimeSpan.FromMilliseconds(100);

    private readonly ProgressLine _progress = new(context.Terminal);
    private readonly RowImport _writer = new(context, client, plan);

    // Counts of rows. The expiring ones were written with a TTL, the expired ones were skipped because too little of it
    // was left, and the unknown ones may have been written.
    private long _tried;
    private long _written;
    private long _replaced;
    private long _alreadyExisting;
    private long _skippedLeased;
    private long _expiring;
    private long _expired;
    private long _rejected;
    private long _unknown;
    private long _writtenButNotReplicated;

    // The failure that ends the import, with its row; null while there is none.
    private volatile FatalFailure? _fatal;

    /// <summary>Writes the rows and prints a summary.</summary>
    internal async Task<int> WriteAsync(IImportReader reader)
    {
        Exception? broken = null;
        try
        {
            await (plan.Batches ? WriteBatchesAsync() : WriteSinglyAsync(ValidRows()));
        }
        catch (Exception failed) when (failed is IOException or OperationCanceledException)
        {
            broken = failed;
        }

        _progress.End(Progress);
        if ((_fatal?.Failure ?? broken) is { } failure)
        {
            await context.Terminal.Error.WriteLineAsync(DescribeStop(failure));
            System.Runtime.ExceptionServices.ExceptionDispatchInfo.Throw(failure);
        }

        await PrintSummaryAsync(reader);
        if (_writtenButNotReplicated > 0)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"{Rows(_writtenButNotReplicated)} written, but not replicated back from the home site in time. "
                    + "'raftctl site list' shows how far it lags."
            );
        }

        return (_rejected, _writtenButNotReplicated) switch
        {
            (> 0, _) => ExitCodes.Rejected,
            (_, > 0) => ExitCodes.NotOnEveryDisk,
            _ => ExitCodes.Ok,
        };
    }

    private IEnumerable<ImportedRow> ValidRows()
    {
        foreach (var row in checkedRows.Read().TakeWhile(_ => _fatal is null))
        {
            if (plan.LeavesOut(row))
            {
                _skippedLeased++;
            }
            else if (plan.TimeToLiveOf(row) < _minTtl)
            {
                _expired++;
            }
            else if (row.Error is { } error)
            {
                Reject(row, new InvalidDataException(error));
            }
            else
            {
                yield return row;
            }
        }
    }

    /// <summary>The rows of a rejected transaction are written one by one, which finds the cause.</summary>
    private async Task WriteBatchesAsync()
    {
        using var rows = ValidRows().GetEnumerator();
        while (true)
        {
            var (batch, bytes) = (new List<ImportedRow>(), 0);
            while (batch.Count < BatchRows && bytes < BatchBytes && rows.MoveNext())
            {
                batch.Add(rows.Current);
                bytes += rows.Current.Key.Length + rows.Current.Value.Length;
            }

            if (batch.Count == 0)
            {
                return;
            }

            if (!await TryWriteBatchAsync(batch))
            {
                await WriteSinglyAsync(batch);
            }
        }
    }

    /// <summary>
    /// Writes a batch in one transaction. Returns false if its rows must be written one by one. No other write is in
    /// flight meanwhile, so the counters need no atomic updates.
    /// </summary>
    private async Task<bool> TryWriteBatchAsync(List<ImportedRow> batch)
    {
        try
        {
            if (await _writer.PutAllAsync(batch) is not { } replaced)
            {
                return false;
            }

            _replaced += replaced;
        }
        catch (RaftClusterException late) when (late.Outcome is Outcome.Applied)
        {
            _writtenButNotReplicated += batch.Count;
        }
        catch (Exception rejected) when (IsRowError(rejected))
        {
            return false;
        }
        catch (Exception failed) when (failed is RaftClusterException or OperationCanceledException)
        {
            _unknown += failed is OutcomeUnknownException or OperationCanceledException ? batch.Count : 0;
            _fatal ??= new FatalFailure(batch[0], failed);
            return true;
        }

        _tried += batch.Count;
        _written += batch.Count;
        _expiring += batch.Count(row => plan.TimeToLiveOf(row) is not null);
        _progress.Show(Progress);
        return true;
    }

    // After a failure, writes in flight run to completion so that they are counted.
    private Task WriteSinglyAsync(IEnumerable<ImportedRow> rows) =>
        Parallel.ForEachAsync(
            rows.TakeWhile(_ => _fatal is null),
            new ParallelOptions { MaxDegreeOfParallelism = Concurrency, CancellationToken = context.Cancellation },
            async (row, _) =>
            {
                await WriteAndCountAsync(row);
                Interlocked.Increment(ref _tried);
                _progress.Show(Progress);
            }
        );

    private FormattableString Progress(double seconds) =>
        $"{_tried:N0} of {checkedRows.Count - checkedRows.Replaced:N0} rows, {_tried / seconds:N0}/s";

    private async Task WriteAndCountAsync(ImportedRow row)
    {
        var left = plan.TimeToLiveOf(row);
        try
        {
            var result = await _writer.PutAsync(plan.KeyOf(row), row, () => _fatal is not null);
            if (result is PutResult.Refused)
            {
                // The only condition of an import is that of --keep-existing, so the row exists.
                _ = Interlocked.Increment(ref _alreadyExisting);
            }
            else
            {
                _ = Interlocked.Increment(ref _written);
                _ = Interlocked.Add(ref _replaced, result is PutResult.Written { Version: > 1 } ? 1 : 0);
            }

            _ = Interlocked.Add(ref _expiring, result is not PutResult.Refused && left is not null ? 1 : 0);
        }
        catch (RaftClusterException late) when (late.Outcome is Outcome.Applied)
        {
            // The table is shared, and another site (the row's home) has applied the write, but it has not been
            // replicated back to this site yet.
            _ = Interlocked.Increment(ref _written);
            _ = Interlocked.Increment(ref _writtenButNotReplicated);
            _ = Interlocked.Add(ref _expiring, left is not null ? 1 : 0);
        }
        catch (Exception rejected) when (IsRowError(rejected))
        {
            Reject(row, rejected);
        }
        catch (Exception failed) when (failed is RaftClusterException or OperationCanceledException)
        {
            if (failed is OutcomeUnknownException or OperationCanceledException)
            {
                _ = Interlocked.Increment(ref _unknown);
            }

            _fatal ??= new FatalFailure(row, failed);
        }
    }

    /// <summary>Whether a failure is specific to this row, so that others can still be written.</summary>
    private static bool IsRowError(Exception failure) =>
        failure switch
        {
            ArgumentException => true,
            ClusterUnavailableException or OutcomeUnknownException => false,
            // A final 4xx is about the row, unless the table or the token is missing, which fails every row.
            RaftClusterException
            {
                Retryable: false,
                Problem.Status: >= 400 and < 500,
                Code: not ("table-absent" or "unauthenticated")
            } => true,
            _ => false,
        };

    private void Reject(ImportedRow row, Exception why)
    {
        if (!plan.SkipsRejected)
        {
            _fatal ??= new FatalFailure(row, why);
            return;
        }

        _ = Interlocked.Increment(ref _rejected);
        context.Terminal.Error.WriteLine($"{DescribeRow(row)} is left out: {RowText.Printable(why.Message)}");
    }

    private string DescribeStop(Exception failure)
    {
        var kept = _alreadyExisting > 0 ? $", {Rows(_alreadyExisting)} already present" : "";
        var others = string.Create(
            CultureInfo.InvariantCulture,
            $"{Rows(_written)} written{kept}{(_unknown > 0 ? $", and up to {_unknown} more may be" : "")}."
        );
        var fate = failure is OutcomeUnknownException ? "may not have been written" : "was not written";
        return _fatal is not { } stop || failure is OperationCanceledException
            ? others
            : $"{DescribeRow(stop.Row)} {fate}, so the import stopped; {others} {Remedy(failure)}{Rerun}";
    }

    private string Rerun =>
        plan.Generated switch
        {
            GeneratedKeys.Uuid when _written + _unknown > 0 =>
                "Delete the written rows before you run it again, because it would add them again under new keys.",
            GeneratedKeys.Number when _written + _unknown > 0 && !plan.KeepsExisting =>
                "Run it again with --replace to write all rows.",
            _ => "Run it again to write all rows.",
        };

    private static string Remedy(Exception failure) =>
        (failure as RaftClusterException)?.Code switch
        {
            "quota-exceeded" =>
                "Raise the quota first, with 'raftctl table create TABLE --or-change' and --max-rows or --max-bytes. ",
            "disk-full" => "Free some disk space first. ",
            "table-absent" => "Create the table first, with 'raftctl table create'. ",
            "unauthenticated" => "Get a valid token first. ",
            _ => IsRowError(failure) ? "Add --skip-refused to report such rows and continue without them. " : "",
        };

    internal static string DescribeRow(ImportedRow row) =>
        (row.Key.Length == 0 ? "The row" : $"The row '{RowText.Escaped(row.Key)}'")
        + string.Create(CultureInfo.InvariantCulture, $" on line {row.Line}")
        + (row.Element is { } element ? string.Create(CultureInfo.InvariantCulture, $" (element {element})") : "");

    private static string Rows(long count) =>
        string.Create(CultureInfo.InvariantCulture, $"{count} {(count == 1 ? "row was" : "rows were")}");

    private async Task PrintSummaryAsync(IImportReader reader)
    {
        if (plan.Batches && _replaced > 0)
        {
            await context.Terminal.Error.WriteLineAsync($"{Rows(_replaced)} written over a row with the same key.");
        }

        if (context.Json)
        {
            var line = new ImportLine(
                _written,
                _alreadyExisting,
                _skippedLeased,
                Refused: _rejected > 0 ? _rejected : null,
                Formats: reader.Formats.Count > 0 ? [.. reader.Formats.Select(NameOf)] : null,
                More: reader.HasMore ? true : null,
                Expiring: _expiring > 0 ? _expiring : null,
                Expired: _expired > 0 ? _expired : null,
                Repeated: checkedRows.Replaced > 0 ? checkedRows.Replaced : null
            );
            await context.PrintJsonAsync(line, CliJson.Default.ImportLine);
            return;
        }

        await context.Terminal.Error.WriteLineAsync(
            reader.Formats.Count > 0
                ? $"Read as {string.Join(" and ", reader.Formats.Select(DescriptionOf))}."
                : "The file has no rows."
        );

        if (reader.HasMore)
        {
            await context.Terminal.Error.WriteLineAsync(
                "The file is an incomplete export: it was made with a limit, and the source had more rows."
            );
        }

        await context.Terminal.Out.WriteLineAsync(
            $"{_written} rows written"
                + (_expiring > 0 ? $", {_expiring} of them with the time that they had left" : "")
                + (_expired > 0 ? $", {_expired} had expired" : "")
                + (plan.KeepsExisting ? $", {_alreadyExisting} were there already" : "")
                + (_skippedLeased > 0 ? $", {_skippedLeased} with a lease left out (--with-leased includes them)" : "")
                + (_rejected > 0 ? $", {_rejected} refused" : "")
                + (checkedRows.Replaced > 0 ? $", {checkedRows.Replaced} replaced by a later row" : "")
        );
    }

    private static string NameOf(ImportFormat format) => format.ToString().ToLowerInvariant();

    private static string DescriptionOf(ImportFormat format) =>
        format switch
        {
            ImportFormat.Etcd => "etcd's rows (keys and values in base64)",
            ImportFormat.Consul => "Consul's rows (values in base64)",
            ImportFormat.Csv => "CSV",
            ImportFormat.Json => "JSON objects",
            _ => "raftctl's rows (keys and values as text)",
        };

    private sealed record FatalFailure(ImportedRow Row, Exception Failure);
}
