using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.CompilerServices;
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
    private const int BatchRows = 1_000;
    private const int BatchBytes = 512 << 10;

    private static readonly TimeSpan _minTtl = TimeSpan.FromMilliseconds(100);

    private readonly ProgressLine _progress = new(context.Terminal);
    private readonly RowImport _writer = new(context, client, plan);

    // With --last-wins, the later of two rows with the same key waits until the earlier one is written.
    private readonly ConcurrentDictionary<string, Task> _inFlight = new(StringComparer.Ordinal);

    // Counts of rows. The expiring ones were written with a TTL, the expired ones were skipped because too little of it
    // was left, and the unknown ones may have been written.
    private long _tried;
    private long _written;
    private long _replaced;
    private long _repeated;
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
    internal async Task<int> WriteAsync(IImportReader reader, int concurrency)
    {
        Exception? broken = null;
        try
        {
            // After a failure, writes in flight run to completion so that they are counted.
            await Parallel.ForEachAsync(
                RowsToWrite(),
                new ParallelOptions { MaxDegreeOfParallelism = concurrency, CancellationToken = context.Cancellation },
                async (write, _) => await WriteAsync(write)
            );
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

    /// <summary>Yields the rows to write one by one, each once no other write of its key is in flight.</summary>
    private async IAsyncEnumerable<PendingWrite> RowsToWrite(
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        var rows = ValidRows(cancellation);
        await foreach (var row in plan.Batches ? WriteBatchesAndYieldRejected(rows) : rows)
        {
            var key = plan.KeyOf(row);
            if (_inFlight.TryGetValue(key, out var earlier))
            {
                await earlier;
            }

            var writing = new PendingWrite(
                row,
                key,
                new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
            );
            _inFlight[key] = writing.End.Task;
            yield return writing;
        }
    }

    private async IAsyncEnumerable<ImportedRow> ValidRows([EnumeratorCancellation] CancellationToken cancellation)
    {
        foreach (var row in checkedRows.Read())
        {
            cancellation.ThrowIfCancellationRequested();
            if (_fatal is not null)
            {
                yield break;
            }

            if (plan.LeavesOut(row))
            {
                _skippedLeased++;
                continue;
            }

            if (plan.TimeToLiveOf(row) < _minTtl)
            {
                _expired++;
                continue;
            }

            if (row.Error is { } error)
            {
                await RejectAsync(row, new InvalidDataException(error));
                continue;
            }

            yield return row;
        }
    }

    /// <summary>
    /// Writes rows in transactions of up to <see cref="BatchRows"/>. If a transaction is rejected, this yields its
    /// rows, so that the caller writes them one by one and finds the row that was the cause.
    /// </summary>
    private async IAsyncEnumerable<ImportedRow> WriteBatchesAndYieldRejected(IAsyncEnumerable<ImportedRow> rows)
    {
        await using var next = rows.GetAsyncEnumerator();
        var hasMore = true;
        for (var batch = await ReadBatchAsync(); batch.Count > 0; )
        {
            await Task.WhenAll(_inFlight.Values);
            var writing = _fatal is null ? TryWriteBatchAsync(batch) : Task.FromResult(true);

            // The next batch is read while the cluster writes. If that fails, this batch is still counted.
            var reading = ReadBatchAsync();
            await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            foreach (var row in await writing ? [] : batch)
            {
                yield return row;
            }

            batch = await reading;
        }

        async Task<List<ImportedRow>> ReadBatchAsync()
        {
            var (read, bytes) = (new List<ImportedRow>(), 0);
            while (hasMore && read.Count < BatchRows && bytes < BatchBytes && (hasMore = await next.MoveNextAsync()))
            {
                read.Add(next.Current);
                bytes += next.Current.Key.Length + next.Current.Value.Length;
            }

            return read;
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
        _repeated += batch.Count(static row => row.RepeatsKey);
        _expiring += batch.Count(row => plan.TimeToLiveOf(row) is not null);
        _progress.Show(Progress);
        return true;
    }

    private async ValueTask WriteAsync(PendingWrite write)
    {
        try
        {
            if (_fatal is null)
            {
                await WriteAndCountAsync(write);
                _ = Interlocked.Increment(ref _tried);
            }
        }
        finally
        {
            _ = _inFlight.TryRemove(write.Key, out _);
            write.End.SetResult();
        }

        _progress.Show(Progress);
    }

    private FormattableString Progress(double seconds) =>
        $"{_tried:N0} of {checkedRows.Count:N0} rows, {_tried / seconds:N0}/s";

    private async Task WriteAndCountAsync(PendingWrite write)
    {
        var row = write.Row;
        var left = plan.TimeToLiveOf(row);
        try
        {
            var result = await _writer.PutAsync(write.Key, row, () => _fatal is not null);
            if (result is PutResult.Refused)
            {
                // The only condition of an import is that of --keep-existing, so the row exists.
                _ = Interlocked.Increment(ref _alreadyExisting);
            }
            else
            {
                _ = Interlocked.Increment(ref _written);
                _ = Interlocked.Add(ref _repeated, row.RepeatsKey ? 1 : 0);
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
            await RejectAsync(row, rejected);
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

    private async Task RejectAsync(ImportedRow row, Exception why)
    {
        if (!plan.SkipsRejected)
        {
            _fatal ??= new FatalFailure(row, why);
            return;
        }

        _ = Interlocked.Increment(ref _rejected);
        await context.Terminal.Error.WriteLineAsync(
            $"{DescribeRow(row)} is left out: {RowText.Printable(why.Message)}"
        );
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
            : $"{DescribeRow(stop.Row)} {fate}, so the import stopped; {others} {NextStep(failure)}";
    }

    private static string NextStep(Exception failure) =>
        failure switch
        {
            RaftClusterException { Code: "quota-exceeded" } =>
                "Raise the quota first, with 'raftctl table create TABLE --or-change' and --max-rows or "
                    + "--max-bytes. Then "
                    + "run it again.",
            RaftClusterException { Code: "disk-full" } => "Free some disk space first. Then run it again.",
            RaftClusterException { Code: "table-absent" } =>
                "Create the table first, with 'raftctl table create'. Then run it again.",
            RaftClusterException { Code: "unauthenticated" } => "Run it again with a valid token.",
            _ when IsRowError(failure) => "Add --skip-refused to report such rows and continue without them.",
            _ => "Run it again to write all rows.",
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
                Repeated: _repeated > 0 ? _repeated : null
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
                + (_repeated > 0 ? $", {_repeated} written over an earlier row of the file" : "")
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

    /// <summary>A row to write under a key. <c>End</c> completes when its write is over, whatever the result.</summary>
    private readonly record struct PendingWrite(ImportedRow Row, string Key, TaskCompletionSource End);
}
