using System.Collections.Concurrent;
using System.Text.Json;

namespace RaftCluster.Cli;

/// <summary>
/// Collects and prints the result of <c>raftctl undo</c>. Only the results of writes arrive concurrently.
/// </summary>
internal sealed class UndoReport(ImportPlan plan, UndoSource before, UndoSource? after, bool writes)
{
    private const int ShownKeys = 10;
    private const int ShownLines = 100;

    private readonly List<string> _shownKeys = [];
    private long _written;

    internal required bool WasDropped { get; init; }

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

    /// <summary>The reverted rows that were written after the mistake, and still had its values.</summary>
    internal long WrittenSince { get; set; }

    /// <summary>The rows that get a put, although they may have hidden columns.</summary>
    internal long Replaced { get; set; }

    internal long Planned { get; private set; }

    internal List<string> Notes { get; } = [];

    internal List<LaterChange> ChangedAgain { get; } = [];

    internal ConcurrentQueue<RejectedRow> Rejected { get; } = new();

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
        AddNotesOnCounts();
        var rejected = Rejected.OrderBy(static row => row.Key, StringComparer.Ordinal).ToList();
        var lines = context.Json
            ? [JsonSerializer.Serialize(ToJson(rejected), CliJson.Default.UndoLine)]
            : ToText(rejected);
        foreach (var line in lines.OfType<string>())
        {
            await context.Terminal.Out.WriteLineAsync(line);
        }
    }

    private void AddNotesOnCounts()
    {
        if (OtherExpiries > 0)
        {
            Notes.Add(
                $"{OtherExpiries} rows keep the expiry that the reverted writes gave them: change it with "
                    + "'raftctl row touch'"
            );
        }

        if (WrittenSince > 0)
        {
            Notes.Add(
                $"{WrittenSince} of the rows to revert were written later, and kept the wrong values. If that may have "
                    + "been on purpose, --keep-written leaves them"
            );
        }

        if (Replaced > 0)
        {
            Notes.Add($"replacing {Replaced} rows erases any values that they have in dropped or omitted columns");
        }
    }

    private UndoLine ToJson(List<RejectedRow> rejected) =>
        new(
            plan.Table!,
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
            after is null ? null : ChangedAgain,
            rejected.Count == 0 ? null : rejected,
            Columns.Count == 0 ? null : Columns,
            Splits
        );

    /// <summary>The lines for people. Those that don't apply are null.</summary>
    private string?[] ToText(List<RejectedRow> rejected)
    {
        var verb = writes ? "are" : "would be";
        var laterChanges = plan.KeepsExisting ? "stay (--overwrite replaces them)" : $"{verb} replaced";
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
            WasDropped ? $"  the table was dropped, and {(writes ? "is" : "would be")} created again" : null,
            .. Notes.Select(note => $"  {note}"),
            $"  {Missing} rows are gone, and {verb} brought back",
            .. changes,
            .. Columns.Take(ShownLines).Select(static each => $"  column {Shown(each.Key)}: {each.Value} rows"),
            Leased.Count > 0
                ? $"  {Leased.Count} had a lease or a ttl, and are left out (--with-leased includes them)"
                : null,
            .. Listed(ChangedAgain, $"were changed again since, and those changes {laterChanges}"),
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
/// A change after the mistake to something that the mistake had changed. No columns mean the whole row.
/// </summary>
internal sealed record LaterChange(string Key, bool Deleted = false, IReadOnlyList<string>? Columns = null)
{
    public override string ToString() =>
        $"{UndoReport.Shown(Key)}: {(Deleted ? "deleted" : string.Join(", ", Columns ?? ["written"]))}";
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
    IReadOnlyList<SplitTransaction>? SplitTransactions
);
