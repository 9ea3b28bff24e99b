using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The work of <c>raftctl undo</c>. It lists a table's rows as they were at an earlier time, beside those of the live
/// cluster. It writes back the rows that are gone and, with <c>--overwrite</c>, those that have changed. Rows with new
/// keys always stay. A table that was dropped is created again.
/// </summary>
/// <param name="context">The command.</param>
/// <param name="live">The live cluster.</param>
/// <param name="plan">The rows, and whether changed ones stay.</param>
/// <param name="writes">False to only show what would be written.</param>
internal sealed class UndoRun(CommandContext context, RaftClusterClient live, ImportPlan plan, bool writes)
{
    private const int Concurrency = 256;
    private const int ShownKeys = 10;
    private const int MaxCollisions = 1_000;

    private readonly List<string> _shownKeys = [];
    private readonly List<string> _notes = [];

    // The rows that a unique index has rejected, for WriteCollisionsAsync.
    private readonly ConcurrentQueue<ImportedRow> _collisions = new();
    private string? _firstRejection;
    private long _rejected;

    // The counts for the report. An earlier row is now missing, changed or unchanged, or is left out as leased.
    private long _missing;
    private long _changed;
    private long _unchanged;
    private long _newKeys;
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

        var existing = await live.Tables.GetAsync(Table, cancellation: context.Cancellation);
        if ((definition.Leaderless ?? existing?.Leaderless) is not null && revision is not null)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "no-history",
                $"{Table} has no leader, and so no history",
                "--archive reads its rows from backups."
            );
        }

        var columns = new ColumnChanges(definition, existing ?? definition);
        if (columns.Unfillable is { } required)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "table-conflict",
                $"{Table} has a new required column, {required}, for which the earlier rows have no value",
                "Give that column a default, make it nullable or drop it. Nothing was written."
            );
        }

        _notes.AddRange(existing is null ? DescribeLosses(definition) : columns.Describe());
        var indexes = await IndexesAsync(source, definition, then);
        var recreatedIndexes = existing is null ? indexes.Where(index => index.State is IndexState.Ready).ToList() : [];
        var kept = existing is null ? recreatedIndexes : await IndexesAsync(live, existing, options: null);
        _notes.AddRange(
            indexes
                .ExceptBy(kept.Select(index => index.Name), index => index.Name)
                .Select(index => $"the index {index.Name} does not come back: 'raftctl index create' makes it")
        );
        if (existing is null && writes)
        {
            await CreateAsync(definition, recreatedIndexes);
        }

        // Without --overwrite, a row that a client creates after the comparison must stay too, so each put requires
        // that its row is absent. A table without a leader takes no such condition, so there the row is read again
        // first.
        var readsFirst = plan.KeepsExisting && (existing ?? definition).Leaderless is not null;
        var writer = new RowImport(context, live, readsFirst ? plan with { KeepsExisting = false } : plan);
        var current = existing is null ? AsyncEnumerable.Empty<Row>() : List(live, options: null);
        await Parallel.ForEachAsync(
            RowsToWrite(List(source, then), current, columns),
            new ParallelOptions { MaxDegreeOfParallelism = Concurrency, CancellationToken = context.Cancellation },
            (row, stop) =>
                writes
                    ? WriteAsync(writer, row, readsFirst, defersCollision: !plan.KeepsExisting, stop)
                    : ValueTask.CompletedTask
        );
        await WriteCollisionsAsync(writer);
        await PrintAsync(
            new(Table, revision, existing is null, _missing, _changed, _unchanged, _newKeys, _leased, _written, _notes)
        );
        return _rejected == 0
            ? ExitCodes.Ok
            : context.Fail(
                ExitCodes.Rejected,
                "rows-rejected",
                $"{_rejected} rows do not fit the table as it is now, such as {_firstRejection}",
                "The others were written. Change the table, and run this again."
            );
    }

    private async Task<IReadOnlyList<IndexInfo>> IndexesAsync(
        RaftClusterClient cluster,
        TableDefinition table,
        ReadOptions? options
    )
    {
        try
        {
            return table is { Columns: not null, Leaderless: null }
                ? await cluster.Table(Table).Indexes.ListAsync(options, context.Cancellation)
                : [];
        }
        catch (RaftClusterException older) when (older.Problem?.Status is 404)
        {
            // Nodes of earlier releases have no indexes.
            return [];
        }
    }

    /// <summary>
    /// Creates the dropped table again. Its indexes are built before any row is written, so that no client can take a
    /// unique value a second time.
    /// </summary>
    private async Task CreateAsync(TableDefinition definition, List<IndexInfo> indexes)
    {
        var ifAbsent = new WriteOptions { When = Precondition.Absent };
        _ = await live.Tables.ReplaceAsync(Table, Unshared(definition), ifAbsent, context.Cancellation);
        foreach (var index in indexes)
        {
            var same = new IndexDefinition(index.Columns) { Unique = index.Unique };
            _ = await live.Table(Table).Indexes.EnsureAsync(index.Name, same, context.Cancellation);
        }
    }

    /// <summary>
    /// Returns a definition without its sharing. The other sites may have continued without this one, and would take
    /// the recreated table for a different table of the same name.
    /// </summary>
    private static TableDefinition Unshared(TableDefinition definition)
    {
        var alone = definition with { Revision = null, Sites = null, Home = null };
        return alone.Leaderless is not null || alone.Conflicts is ConflictRule.Merge
            ? alone
            : alone with
            {
                Conflicts = null,
                Columns = alone.Columns is { } all ? [.. all.Select(column => column with { Merge = null })] : null,
            };
    }

    /// <summary>What a dropped table does not get back.</summary>
    private IEnumerable<string> DescribeLosses(TableDefinition definition)
    {
        if (definition.Sites is { Count: > 0 } sites)
        {
            yield return $"it was shared by {string.Join(", ", sites)}, and comes back unshared: "
                + $"'raftctl table share {Table} --with SITE' shares it";
        }
    }

    /// <summary>
    /// Writes the rows that a unique index has rejected, in one transaction. If two rows have swapped their unique
    /// values, neither can be written back alone.
    /// </summary>
    private async Task WriteCollisionsAsync(RowImport writer)
    {
        try
        {
            if (_collisions.IsEmpty || await writer.PutAllAsync([.. _collisions]) is not null)
            {
                _written += _collisions.Count;
                return;
            }
        }
        catch (RaftClusterException unfit) when (unfit is { Outcome: Outcome.NotApplied, Problem.Status: < 500 })
        {
            // Write the rows one by one below, which shows which of them is the cause.
        }

        foreach (var row in _collisions)
        {
            await WriteAsync(writer, row, readsFirst: false, defersCollision: false, context.Cancellation);
        }
    }

    /// <summary>
    /// Writes one row. With <paramref name="readsFirst"/>, it skips a row that exists. With
    /// <paramref name="defersCollision"/>, a row that a unique index rejects is queued instead of counted as rejected.
    /// </summary>
    private async ValueTask WriteAsync(
        RowImport writer,
        ImportedRow row,
        bool readsFirst,
        bool defersCollision,
        CancellationToken stop
    )
    {
        if (readsFirst && (await live.Table(Table).GetAsync(row.Key, cancellation: stop)).Row is not null)
        {
            return;
        }

        try
        {
            if (await writer.PutAsync(row.Key, row, () => stop.IsCancellationRequested) is not PutResult.Refused)
            {
                _ = Interlocked.Increment(ref _written);
            }
        }
        catch (UniqueViolationException) when (defersCollision && _collisions.Count < MaxCollisions)
        {
            _collisions.Enqueue(row);
        }
        catch (RaftClusterException unfit) when (unfit.Code is "malformed" or "unique-violation")
        {
            // One such row must not keep the others from coming back.
            if (Interlocked.Increment(ref _rejected) == 1)
            {
                _firstRejection = $"{Shown(row.Key)}: {unfit.Problem?.Detail}";
            }
        }
    }

    private static string Shown(string key) => RowText.Shortened(RowText.Escaped(key), max: 100);

    private IAsyncEnumerable<Row> List(RaftClusterClient cluster, ReadOptions? options)
    {
        var query = new RangeQuery { Prefix = plan.Prefix.Length > 0 ? plan.Prefix : null };
        return plan.HasColumns ? cluster.Table(Table).ListAsync(query, options) : cluster.ListAsync(query, options);
    }

    /// <summary>
    /// Merges the two listings, which are in the order of their keys' bytes. It counts each kind of row, and yields the
    /// earlier rows that are to be written.
    /// </summary>
    private async IAsyncEnumerable<ImportedRow> RowsToWrite(
        IAsyncEnumerable<Row> earlier,
        IAsyncEnumerable<Row> current,
        ColumnChanges columns,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        await using var now = current.GetAsyncEnumerator(cancellation);
        var hasMore = await now.MoveNextAsync();
        await foreach (var row in earlier.WithCancellation(cancellation))
        {
            for (; hasMore && IsBefore(now.Current.Key, row.Key); hasMore = await now.MoveNextAsync())
            {
                _newKeys++;
            }

            var present = hasMore && now.Current.Key == row.Key ? now.Current : null;
            hasMore = present is null ? hasMore : await now.MoveNextAsync();
            var value = columns.Fit(row, present);

            // A row that has been given an expiry since counts as changed even with the same value, because it would
            // vanish.
            var isSame =
                present is not null
                && (present.Lease is null || row.Lease is not null)
                && present.ContentType == row.ContentType
                && columns.Fit(present, present).Span.SequenceEqual(value.Span);
            if (CountAndDecide(row, present, isSame))
            {
                yield return new ImportedRow(Line: 0, row.Key, value)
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
            _newKeys++;
        }
    }

    private static bool IsBefore(string key, string other) =>
        key != other && KeyText.ToBytes(key).AsSpan().SequenceCompareTo(KeyText.ToBytes(other)) < 0;

    /// <summary>Counts an earlier row, and returns whether it is written.</summary>
    private bool CountAndDecide(Row row, Row? present, bool isSame)
    {
        if (isSame)
        {
            _unchanged++;
            return false;
        }

        // Leave out a row that had a lease. The lease may have ended since, and then the row should stay deleted.
        if (row.Lease is not null && !plan.WithLeased)
        {
            _leased++;
            return false;
        }

        _ = present is null ? _missing++ : _changed++;
        var isWritten = present is null || !plan.KeepsExisting;
        if (isWritten && _shownKeys.Count < ShownKeys)
        {
            _shownKeys.Add(Shown(row.Key));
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
            .. _notes.Select(note => $"  {note}"),
            $"  {_missing} rows are gone, and {are} brought back",
            $"  {_changed} were changed, and "
                + (plan.KeepsExisting ? "stay (--overwrite replaces them)" : $"{are} replaced"),
            $"  {_unchanged} are the same and {_newKeys} are new, and stay",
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
    long Written,
    IReadOnlyList<string> Notes
);
