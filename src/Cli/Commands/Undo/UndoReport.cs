using System.Collections.Concurrent;
using System.Text.Json;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Collects and prints the result of <c>raftctl undo</c>. Only the results of writes arrive concurrently.
/// </summary>
internal sealed class UndoReport(UndoRequest request, UndoSource before, UndoSource? after)
{
    private const int ShownKeys = 10;
    private const int ShownLines = 100;

    private readonly List<string> _shownKeys = [];
    private long _written;

    internal required bool WasDropped { get; init; }

    /// <summary>The earlier columns that were dropped, so that their values are not restored.</summary>
    internal required Column[] DroppedColumns { get; init; }

    /// <summary>The table's present columns. A dropped one may have been added again.</summary>
    internal required string[] Existing { get; init; }

    // The first four counters are of rows that the undone changes have deleted, updated, inserted, or left alone.
    internal long Missing { get; set; }

    internal long Changed { get; set; }

    internal long Inserted { get; set; }

    internal long Unchanged { get; set; }

    /// <summary>The rows that other writes have created since, and that stay.</summary>
    internal long Newer { get; set; }

    internal List<string> Leased { get; } = [];

    /// <summary>The deleted rows, which <c>--column</c> does not bring back.</summary>
    internal List<string> Absent { get; } = [];

    /// <summary>In how many rows each column is reverted.</summary>
    internal SortedDictionary<string, long> Columns { get; } = new(StringComparer.Ordinal);

    /// <summary>Null unless this is the preview of a mistake with an end point.</summary>
    internal List<SplitTransaction>? Splits { get; set; }

    /// <summary>The rows that had an expiry, and got another one from the mistake.</summary>
    internal long OtherExpiries { get; set; }

    internal long Planned { get; private set; }

    internal List<string> Notes { get; } = [];

    internal List<LaterChange> ChangedAgain { get; } = [];

    internal ConcurrentQueue<RejectedRow> Rejected { get; } = new();

    private bool LeavesRows => request.Plan.KeepsExisting && ChangedAgain.Count > 0;

    private string AdviceOnLeftRows =>
        after is null
            ? "To revert only a wrong update, add its end with --until-time or --until-revision. --overwrite reverts "
                + "every change since."
        : ChangedAgain.Exists(static row => row.StillWrong)
            ? "Check them. --also-written reverts the wrong values that they still have, and keeps their other "
                + "changes. --overwrite also discards later changes of those values."
        : "Check them. --overwrite reverts them too, and discards those changes.";

    internal static string Shown(string key) => RowText.Shortened(RowText.Escaped(key), max: 100);

    internal void CountWritten(int rows) => Interlocked.Add(ref _written, rows);

    internal void CountPlanned(string key)
    {
        if (Planned++ < ShownKeys)
        {
            _shownKeys.Add(Shown(key));
        }
    }

    internal async Task PrintAsync(CommandContext context)
    {
        AddAdvice();
        var rejected = Rejected.OrderBy(static row => row.Key, StringComparer.Ordinal).ToList();
        var lines = context.Json
            ? [JsonSerializer.Serialize(ToJson(rejected), CliJson.Default.UndoLine)]
            : ToText(rejected);
        foreach (var line in lines.OfType<string>())
        {
            await context.Terminal.Out.WriteLineAsync(line);
        }
    }

    /// <summary>What an undo that has written could not bring back; null if it is complete.</summary>
    internal (string Code, string Message, string Hint)? Shortfall(string? indexFailure) =>
        this switch
        {
            _ when Rejected.TryPeek(out var first) => (
                "rows-rejected",
                $"{Rejected.Count} rows do not fit the table as it is now, such as {first}",
                "The others were written. Remove the cause, and run this again."
                    + (LeavesRows ? $" Some rows have a later write too. {AdviceOnLeftRows}" : "")
            ),
            _ when indexFailure is not null => (
                "index-failed",
                indexFailure,
                "The rows were written. Remove the cause, and run this again."
            ),
            { LeavesRows: true } => (
                "rows-left",
                $"left {Plural.Of(ChangedAgain.Count, "row")} with a later write, such as {Shown(ChangedAgain[0].Key)}",
                AdviceOnLeftRows
            ),
            { Planned: 0, DroppedColumns: [var column, ..] } => (
                "column-dropped",
                $"no row was written, and the dropped column {Shown(column.Name)} is not restored",
                $"To bring it back, {RecipeFor(column)}."
            ),
            { Planned: 0, Leased: [var key, ..] } => (
                "rows-left",
                $"no row was written: the rows to restore had a lease or a ttl, such as {Shown(key)}",
                "--with-leased restores them as permanent rows."
            ),
            _ => null,
        };

    private string RecipeFor(Column column) =>
        (
            Existing.Contains(column.Name)
                ? ""
                : $"run \"raftctl table add-column {request.Plan.Table} "
                    + $"'{column.Name}:{ColumnText.TypeNameOf(column)}?'\", and then "
        ) + $"undo with \"--column '{column.Name}' --overwrite\", from just before the drop and without an end point";

    private void AddAdvice()
    {
        if (OtherExpiries > 0)
        {
            Notes.Add(
                $"{OtherExpiries} rows keep the expiry that the reverted writes gave them: change it with "
                    + "'raftctl row touch'"
            );
        }

        Notes.AddRange(DroppedColumns.Select(column => $"to bring {Shown(column.Name)} back, {RecipeFor(column)}"));
        if (Planned == 0 && !WasDropped && ChangedAgain.Count + DroppedColumns.Length + Leased.Count == 0)
        {
            Notes.Add(
                after is null && Newer > 0
                    ? "no earlier row is missing or changed. To delete rows that a mistake has inserted, add its end "
                        + "with --until-time or --until-revision"
                : Unchanged + Newer == 0 ? "no row is in that table or has that prefix, then or now"
                : "no row needs a write. If the mistake is still there, specify an earlier point: "
                    + "'raftctl watch --since TIME' shows the changes with their revisions"
            );
        }
    }

    private UndoLine ToJson(List<RejectedRow> rejected) =>
        new(
            request.Plan.Table!,
            before.Revision,
            WasDropped,
            Missing,
            Changed,
            Unchanged,
            Newer,
            Leased.Count,
            _written,
            Notes,
            after?.Revision,
            after is null ? null : Inserted,
            after is null && !LeavesRows ? null : ChangedAgain,
            rejected.Count == 0 ? null : rejected,
            Columns.Count == 0 ? null : Columns,
            Splits,
            request.Start.Time,
            request.End.Time
        );

    /// <summary>The lines for people. Those that don't apply are null.</summary>
    private string?[] ToText(List<RejectedRow> rejected)
    {
        var (plan, writes) = (request.Plan, request.Writes);
        var verb = writes ? "are" : "would be";
        var laterChanges = plan.KeepsExisting ? "stay" : $"{verb} replaced";
        string[] changes = after is null
            ?
            [
                $"  {Changed} were changed, and {laterChanges}",
                $"  {Unchanged} are the same and {Newer} are new, and stay",
            ]
            : [$"  {Changed} were changed, and {verb} reverted", $"  {Inserted} were inserted, and {verb} deleted"];
        var span = after?.Revision is { } end ? $"after {before.Name} up to {end}" : "in the archive";
        var more = Planned > ShownKeys ? $", and {Planned - ShownKeys} more" : "";
        return
        [
            after is null ? $"{plan.Table}, compared with {before.Name}:" : $"{plan.Table}, the changes {span}:",
            request.Start.Time is { } start ? $"  --to-time is {TimeText.Of(start.UtcDateTime)}" : null,
            request.End.Time is { } until ? $"  --until-time is {TimeText.Of(until.UtcDateTime)}" : null,
            WasDropped ? $"  the table was dropped, and {(writes ? "is" : "would be")} created again" : null,
            .. Notes.Select(note => $"  {note}"),
            $"  {Missing} rows are gone, and {verb} brought back",
            .. changes,
            .. Columns.Take(ShownLines).Select(static each => $"  column {Shown(each.Key)}: {each.Value} rows"),
            Leased.Count > 0
                ? $"  {Leased.Count} had a lease or a ttl, and are left out (--with-leased includes them)"
                : null,
            .. Listed(ChangedAgain, $"were written {(after is null ? "since" : "again since")}, and {laterChanges}"),
            LeavesRows && !writes ? $"  {AdviceOnLeftRows}" : null,
            .. Listed(rejected, "can't be written"),
            .. Listed(Splits ?? [], "transactions would be split"),
            Planned > 0 ? $"keys: {string.Join(", ", _shownKeys)}{more}" : null,
            writes ? $"{_written} rows written" : "Nothing was written: add --yes to do it.",
        ];
    }

    private static string?[] Listed<T>(List<T> rows, string predicate) =>
        [
            rows.Count > 0 ? $"  {rows.Count} {predicate}:" : null,
            .. rows.Take(ShownLines).Select(static row => RowText.Printable($"    {row}")),
            rows.Count > ShownLines ? $"    and {rows.Count - ShownLines} more, which --json lists" : null,
        ];
}

/// <summary>
/// A write after the mistake to a row that the mistake had changed. No columns mean the whole row.
/// <c>StillWrong</c> says that the write has kept a value of the mistake, possibly on purpose.
/// </summary>
internal sealed record LaterChange(
    string Key,
    bool Deleted = false,
    IReadOnlyList<string>? Columns = null,
    bool StillWrong = false
)
{
    public override string ToString() =>
        $"{UndoReport.Shown(Key)}: {(Deleted ? "deleted" : string.Join(", ", Columns ?? ["written"]))}"
        + (StillWrong ? " (still has a wrong value)" : "");
}

internal sealed record RejectedRow(string Key, string Reason)
{
    public override string ToString() => $"{UndoReport.Shown(Key)}: {Reason}";
}

/// <summary>The output of <c>undo --json</c>. The revisions are null for an archive.</summary>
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
    IReadOnlyList<string> Notes,
    long? UntilRevision,
    long? Inserted,
    IReadOnlyList<LaterChange>? ChangedAgain,
    IReadOnlyList<RejectedRow>? Rejected,
    IReadOnlyDictionary<string, long>? Columns,
    IReadOnlyList<SplitTransaction>? SplitTransactions,
    DateTimeOffset? Time,
    DateTimeOffset? UntilTime
);
