using System.Runtime.CompilerServices;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Runs <c>raftctl undo</c> for one table. It lists the rows before the mistake (the changes to undo), after it, and
/// now, side by side. <see cref="UndoRules"/> decides on each key, <see cref="UndoWriter"/> writes the rows, and
/// <see cref="UndoIndexes"/> restores the indexes. A table that was dropped is created again first.
/// </summary>
internal sealed class UndoRun(CommandContext context, RaftClusterClient live, UndoRequest request)
{
    internal string Table => request.Plan.Table!;

    internal Task<UndoSource> OpenAsync(RaftClusterClient cluster, long? revision = null) =>
        UndoSource.OpenAsync(cluster, revision, request.Plan, context.Cancellation);

    /// <summary>Runs it, and prints the result.</summary>
    /// <param name="before">The table before the mistake.</param>
    /// <param name="after">The table after it; null if the user has not named its end.</param>
    /// <param name="note">A line for the report.</param>
    internal async Task<int> RunAsync(UndoSource before, UndoSource? after, string? note = null)
    {
        var now = await OpenAsync(live);
        if (Refuse(before, after, now.Definition) is { } exitCode)
        {
            return exitCode;
        }

        var report = new UndoReport(request, before, after)
        {
            WasDropped = now.Definition is null,
            DroppedColumns =
                request.Only is [] && now.Definition is { } present
                    ?
                    [
                        .. new[] { after?.Definition ?? present, present }
                            .SelectMany(later => new ColumnChanges(before.Definition!, later).Dropped)
                            .DistinctBy(static column => column.Name),
                    ]
                    : [],
            Existing = [.. (now.Definition?.Columns ?? []).Select(static column => column.Name)],
        };
        report.Notes.AddRange(note is null ? [] : [note]);
        report.Notes.AddRange(DescribeLimits(before.Definition!, now.Definition));
        var history = after is null ? null : await ReadHistoryAsync(before, after, now);
        var indexes = new UndoIndexes(context, live, request, report);
        var lostIndexes =
            request.Only is [] || request.WithIndexes ? await indexes.FindLostAsync(before, after, now) : [];
        if (report.WasDropped && request.Writes)
        {
            await RecreateAsync(before.Definition!);

            // The indexes come before the rows, so that no client can take a unique value a second time.
            foreach (var index in lostIndexes)
            {
                _ = await indexes.EnsureAsync(index);
            }
        }

        await RevertRowsAsync(before, after, now, history, report);

        // In a table that exists the indexes come last, because the mistake's rows may have duplicates.
        var failure = report.WasDropped
            ? null
            : await indexes.RestoreAsync(lostIndexes, isAsked: request.WithIndexes || after is not null);
        await NoteSubscriptionsAsync(report);
        await report.PrintAsync(context);
        return request.Writes && report.Shortfall(failure) is var (code, message, hint)
            ? context.Fail(ExitCodes.Rejected, code, message, hint)
            : ExitCodes.Ok;
    }

    private async Task RecreateAsync(TableDefinition table)
    {
        var ifAbsent = new WriteOptions { When = Precondition.Absent };
        _ = await live.Tables.ReplaceAsync(Table, Unshared(table), ifAbsent, context.Cancellation);
        if (table.Ensured == true)
        {
            _ = await live.Tables.EnsureSchemaAsync(Table, Unshared(table), cancellation: context.Cancellation);
        }
    }

    private async Task RevertRowsAsync(
        UndoSource before,
        UndoSource? after,
        UndoSource now,
        UndoHistory? history,
        UndoReport report
    )
    {
        var table = now.Definition ?? before.Definition!;
        var rules = new UndoRules(request.Plan, table, new ColumnChanges(before.Definition!, table), report)
        {
            KeptColumns =
                after?.Definition is { } left && !new ColumnChanges(before.Definition!, left).Describe().Any(),
            Only = request.Only,
            History = history,
            KeepsWritten = request.KeepsWritten,
        };
        var hidden = await HiddenColumnValues.OpenAsync(now, context.Cancellation);
        var steps = Steps(before, after, now, rules, report).Select(hidden.Keep);
        var isConditional = request.Plan.KeepsExisting || after is not null || request.Only is not [];
        var writer = new UndoWriter(context, now, table, report, isConditional) { KeepsWritten = request.KeepsWritten };
        await (request.Writes ? writer.WriteAsync(steps) : writer.PreviewAsync(steps));
        if (history is not null && !request.Writes)
        {
            report.Splits =
                report.Planned > 0
                    ? await new SplitTransactions(history, request.Plan, request.Only, report).FindAsync()
                    : [];
        }

        if (history?.CompactedBelow is { } oldest)
        {
            report.Notes.Add($"the history begins at revision {oldest}, so earlier changes are compared only by value");
        }
    }

    private async Task<UndoHistory> ReadHistoryAsync(UndoSource before, UndoSource after, UndoSource now)
    {
        var start = await before.GetRevisionAsync(context.Cancellation);
        var history = new UndoHistory(context, now, start, await after.GetRevisionAsync(context.Cancellation));
        await history.LoadAsync(request.Only);
        return history;
    }

    /// <summary>Reports why the undo can't run, and returns the exit code; null if it can.</summary>
    private int? Refuse(UndoSource before, UndoSource? after, TableDefinition? existing)
    {
        if (before.Definition is not { } definition)
        {
            return context.Fail(
                ExitCodes.NotFound,
                "table-absent",
                $"the table {Table} did not exist at the requested time or revision",
                "Specify a time or revision before the change that you want to undo."
            );
        }

        if (after?.Definition is not null && existing is null)
        {
            return context.Fail(
                ExitCodes.NotFound,
                "table-absent",
                $"{Table} was dropped after the changes that you want to undo",
                "Undo that drop first."
            );
        }

        if (
            (definition.Leaderless ?? existing?.Leaderless) is not null
            && (before.Revision is not null || after is not null)
        )
        {
            return context.Fail(
                ExitCodes.Rejected,
                "no-history",
                $"{Table} is a leaderless table, and so has no history",
                "Use --archive to read its rows from backups, without --until-time or --until-revision."
            );
        }

        if (request.Only is not [])
        {
            return RefuseColumns(definition, after is null ? existing : after.Definition, existing);
        }

        if (new ColumnChanges(definition, existing ?? definition).Unfillable is { } required)
        {
            return context.Fail(
                ExitCodes.Rejected,
                "table-conflict",
                $"{Table} has a new required column, {required}, for which the earlier rows have no value",
                "Give that column a default, make it nullable or drop it. Nothing was written."
            );
        }

        return null;
    }

    private int? RefuseColumns(params TableDefinition?[] versions)
    {
        var reason = versions
            .Select(version =>
                version switch
                {
                    null => "the table was dropped",
                    { Leaderless: not null } => "a leaderless table has no conditional writes",
                    { Columns: { } all }
                        when request.Only.Except(all.Select(column => column.Name)).FirstOrDefault() is { } name =>
                        $"the column '{name}' must exist before the changes to undo, after them, and now. If it was "
                            + "dropped, add it with 'raftctl table add-column', and leave out the end point",
                    _ => null,
                }
            )
            .FirstOrDefault(static found => found is not null);
        return reason is null
            ? null
            : context.Fail(ExitCodes.Rejected, "table-conflict", $"--column can't be used for {Table}: {reason}");
    }

    private async Task NoteSubscriptionsAsync(UndoReport report)
    {
        try
        {
            var all = report.Planned > 0 ? await live.Subscriptions.ListAsync(context.Cancellation) : [];
            report.Notes.AddRange(
                from each in all
                let prefix = each.Definition.Prefix ?? ""
                where (each.Definition.Table ?? Table) == Table
                where
                    prefix.StartsWith(request.Plan.Prefix, StringComparison.Ordinal)
                    || request.Plan.Prefix.StartsWith(prefix, StringComparison.Ordinal)
                select $"the subscription {each.Name} sees these writes, and receives each restored deleted row as "
                    + "an insert"
            );
        }
        catch (RaftClusterException)
        {
            // An undo needs no right to list subscriptions.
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

    /// <summary>What the undo does not bring back. The present definition is null for a dropped table.</summary>
    private IEnumerable<string> DescribeLimits(TableDefinition earlier, TableDefinition? present)
    {
        string?[] notes =
        [
            .. present is null ? [] : new ColumnChanges(earlier, present).Describe(),
            (earlier, present) switch
            {
                ({ Sites: { Count: > 0 } sites }, null) =>
                    $"it was shared by {string.Join(", ", sites)}, and is restored unshared: 'raftctl table share "
                        + $"{Table} --with SITE' shares it",
                (_, { Sites.Count: > 0, Home: null }) =>
                    "the table is shared: undo at one site only, or sums count twice. Writes that have not arrived "
                        + "here yet may be overwritten",
                _ => null,
            },
            request.Only is []
                ? null
                : $"only {string.Join(", ", request.Only)}: other columns, inserts and deletes are ignored",
        ];
        return notes.OfType<string>();
    }

    /// <summary>Joins the listings by their keys, and yields the writes that the rules decide on.</summary>
    private static async IAsyncEnumerable<UndoStep> Steps(
        UndoSource before,
        UndoSource? after,
        UndoSource now,
        UndoRules rules,
        UndoReport report,
        [EnumeratorCancellation] CancellationToken cancellation = default
    )
    {
        await using var beforeRows = before.List().GetAsyncEnumerator(cancellation);
        await using var afterRows = (after?.List() ?? AsyncEnumerable.Empty<Row>()).GetAsyncEnumerator(cancellation);
        await using var present = now.List().GetAsyncEnumerator(cancellation);
        IAsyncEnumerator<Row>[] listings = [beforeRows, afterRows, present];
        Row?[] heads = [await NextAsync(beforeRows), await NextAsync(afterRows), await NextAsync(present)];
        while (heads.Aggregate(First)?.Key is { } key)
        {
            var rows = new Row?[heads.Length];
            for (var at = 0; at < heads.Length; at++)
            {
                if (heads[at]?.Key == key)
                {
                    rows[at] = heads[at];
                    heads[at] = await NextAsync(listings[at]);
                }
            }

            if (rules.Decide(rows[0], rows[1], rows[2]) is { } step)
            {
                report.CountPlanned(key);
                yield return step;
            }
        }

        static async ValueTask<Row?> NextAsync(IAsyncEnumerator<Row> rows) =>
            await rows.MoveNextAsync() ? rows.Current : null;
    }

    private static Row? First(Row? one, Row? other) =>
        one is null || other is null || one.Key == other.Key ? one ?? other
        : KeyText.ToBytes(one.Key).AsSpan().SequenceCompareTo(KeyText.ToBytes(other.Key)) < 0 ? one
        : other;
}
