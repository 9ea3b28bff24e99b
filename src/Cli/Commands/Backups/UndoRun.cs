using System.Runtime.CompilerServices;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Compares the earlier rows of a table with the live ones, and writes those that the plan brings back.</summary>
/// <param name="context">The command.</param>
/// <param name="live">The live cluster.</param>
/// <param name="plan">The rows, and whether changed ones stay.</param>
/// <param name="writes">False to only show what would be written.</param>
internal sealed class UndoRun(CommandContext context, RaftClusterClient live, ImportPlan plan, bool writes)
{
    private const int Concurrency = 256;
    private const int ShownKeys = 10;

    private readonly List<string> _shownKeys = [];
    private long _missing;
    private long _changed;
    private long _unchanged;
    private long _newer;
    private long _leased;
    private long _written;

    private string Table => plan.Table!;

    /// <summary>Runs it, and prints the result.</summary>
    /// <param name="source">The cluster that has the earlier rows.</param>
    /// <param name="revision">The revision at which it has them; null for its newest.</param>
    internal async Task<int> RunAsync(RaftClusterClient source, long? revision)
    {
        var then = new ReadOptions { Revision = revision };
        var definition = revision is { } at
            ? await source.Tables.GetAtAsync(Table, at, context.Cancellation)
            : await source.Tables.GetAsync(Table, cancellation: context.Cancellation);
        if (definition is null)
        {
            return context.Fail(
                ExitCodes.NotFound,
                "table-absent",
                $"there was no table {Table} then",
                "Name a moment before the mistake."
            );
        }

        if (definition.Leaderless is not null && revision is not null)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "no-history",
                $"{Table} has no leader, and so no history",
                "--archive reads its rows from backups."
            );
        }

        var wasDropped = await live.Tables.GetAsync(Table, cancellation: context.Cancellation) is null;
        if (wasDropped && writes)
        {
            var ifAbsent = new WriteOptions { When = Precondition.Absent };
            _ = await live.Tables.ReplaceAsync(
                Table,
                definition with
                {
                    Revision = null,
                },
                ifAbsent,
                context.Cancellation
            );
        }

        var writer = new RowImport(context, live, plan);
        await Parallel.ForEachAsync(
            RowsToWrite(List(source, then), wasDropped ? AsyncEnumerable.Empty<Row>() : List(live, options: null)),
            new ParallelOptions { MaxDegreeOfParallelism = Concurrency, CancellationToken = context.Cancellation },
            async (row, stop) =>
            {
                // A client may write the key after the comparison. The put's condition keeps that row too.
                if (
                    writes
                    && await writer.PutAsync(row.Key, row, () => stop.IsCancellationRequested) is not PutResult.Refused
                )
                {
                    _ = Interlocked.Increment(ref _written);
                }
            }
        );
        await PrintAsync(
            new UndoLine(Table, revision, wasDropped, _missing, _changed, _unchanged, _newer, _leased, _written)
        );
        return ExitCodes.Ok;
    }

    private IAsyncEnumerable<Row> List(RaftClusterClient cluster, ReadOptions? options)
    {
        var query = new RangeQuery { Prefix = plan.Prefix.Length > 0 ? plan.Prefix : null };
        return plan.HasColumns ? cluster.Table(Table).ListAsync(query, options) : cluster.ListAsync(query, options);
    }

    /// <summary>Walks both listings, which are in the order of their keys' bytes, and counts each kind of row.</summary>
    private async IAsyncEnumerable<ImportedRow> RowsToWrite(
        IAsyncEnumerable<Row> earlier,
        IAsyncEnumerable<Row> current,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        await using var now = current.GetAsyncEnumerator(cancellation);
        var hasMore = await now.MoveNextAsync();
        await foreach (var row in earlier.WithCancellation(cancellation))
        {
            for (; hasMore && IsBefore(now.Current.Key, row.Key); hasMore = await now.MoveNextAsync())
            {
                _newer++;
            }

            var present = hasMore && now.Current.Key == row.Key ? now.Current : null;
            hasMore = present is null ? hasMore : await now.MoveNextAsync();
            if (CountAndDecide(row, present))
            {
                yield return new ImportedRow(Line: 0, row.Key, row.Value)
                {
                    ContentType = plan.HasColumns ? null : row.ContentType,
                    IsLeased = row.Lease is not null,
                    TimeLeft = row.TimeLeft,
                    IsListed = true,
                    IsObject = plan.HasColumns,
                };
            }
        }

        for (; hasMore; hasMore = await now.MoveNextAsync())
        {
            _newer++;
        }
    }

    private static bool IsBefore(string key, string other) =>
        key != other && KeyText.ToBytes(key).AsSpan().SequenceCompareTo(KeyText.ToBytes(other)) < 0;

    /// <summary>Counts an earlier row, and returns whether it is written.</summary>
    private bool CountAndDecide(Row row, Row? present)
    {
        if (
            present is not null
            && present.ContentType == row.ContentType
            && present.Value.Span.SequenceEqual(row.Value.Span)
        )
        {
            _unchanged++;
            return false;
        }

        // Its lease may have ended since, and then it is rightly gone.
        if (row.Lease is not null && !plan.WithLeased)
        {
            _leased++;
            return false;
        }

        _ = present is null ? _missing++ : _changed++;
        var isWritten = present is null || !plan.KeepsExisting;
        if (isWritten && _shownKeys.Count < ShownKeys)
        {
            _shownKeys.Add(RowText.Shortened(RowText.Escaped(row.Key), max: 100));
        }

        return isWritten;
    }

    private async Task PrintAsync(UndoLine result)
    {
        if (context.Json)
        {
            await context.Terminal.Out.WriteLineAsync(JsonSerializer.Serialize(result, CliJson.Default.UndoLine));
            return;
        }

        var (are, source) = (writes ? "are" : "would be", result.Revision is { } at ? $"revision {at}" : "the archive");
        var others = _missing + (plan.KeepsExisting ? 0 : _changed) - _shownKeys.Count;
        string?[] lines =
        [
            $"{Table}, compared with {source}:",
            result.WasDropped ? $"  the table was dropped, and {(writes ? "is" : "would be")} created again" : null,
            $"  {_missing} rows are gone, and {are} brought back",
            $"  {_changed} were changed, and "
                + (plan.KeepsExisting ? "stay (--overwrite replaces them)" : $"{are} replaced"),
            $"  {_unchanged} are the same and {_newer} are new, and stay",
            _leased > 0 ? $"  {_leased} had a lease or a ttl, and are left out (--with-leased includes them)" : null,
            _shownKeys.Count > 0
                ? $"keys: {string.Join(", ", _shownKeys)}{(others > 0 ? $", and {others} more" : "")}"
                : null,
            writes ? $"{_written} rows written" : "Nothing was written: add --yes to do it.",
        ];
        foreach (var line in lines.OfType<string>())
        {
            await context.Terminal.Out.WriteLineAsync(line);
        }
    }
}

/// <summary>The output of <c>undo --json</c>. The revision is null for an archive.</summary>
internal sealed record UndoLine(
    string Table,
    long? Revision,
    bool WasDropped,
    long Missing,
    long Changed,
    long Unchanged,
    long Newer,
    long Leased,
    long Written
);
