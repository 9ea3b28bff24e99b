using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Limits the size of a merged row of a shared table before a write enters the log. Every node of every site allocates
/// several objects for each changed element while it merges, and can no longer reject the write then.
/// </summary>
internal static class SharedLimits
{
    /// <summary>
    /// The maximum number of items in a row: its columns, set elements and map members. It is 64 for each MiB of the
    /// heap, as in tables without a leader.
    /// </summary>
    public static long MaxItems { get; } = MemoryPlan.OfProcess.MergedItems;

    /// <summary>Rejects a complete row that exceeds the limit.</summary>
    public static ValidationError? CheckRow(TableDefinition definition, JsonElement row, long maxItems) =>
        IsBounded(definition) && MergedItems.Count(definition.Forms, row) > maxItems ? TooMany(maxItems) : null;

    /// <summary>
    /// Rejects patches that would grow a row beyond the limit. They must all be of the same row, and are tried in order
    /// on its current value.
    /// </summary>
    public static ValidationError? CheckPatches(
        IRowReader rows,
        TableDefinition definition,
        IReadOnlyList<Operation.Patch> patches,
        long maxItems
    )
    {
        if (!IsBounded(definition))
        {
            return null;
        }

        var value = rows.Get(patches[0].Table, patches[0].Key.Span, rows.Position.Revision)?.Value ?? "{}"u8.ToArray();
        // Every item takes at least one byte, so a short row and short patches can't exceed the limit. Missing has the
        // values of columns that were added after the row was written, which a patch fills in.
        if (value.Length + patches.Sum(static patch => patch.Value.Length + patch.Missing.Length) <= maxItems)
        {
            return null;
        }

        // A row that is already over the limit may be patched, as long as it does not grow.
        var allowed = Math.Max(maxItems, Count(definition, value));
        foreach (var patch in patches)
        {
            using var before = JsonDocument.Parse(value, StrictJson.Options);
            using var change = JsonDocument.Parse(patch.Value, StrictJson.Options);
            value = patch.HasPaths
                ? PathPatch.Apply(before.RootElement, change.RootElement, patch.Missing, patch.Hides.Span, out _)
                    ?? value
                : MergePatch.Apply(
                    before.RootElement,
                    change.RootElement,
                    patch.KeepNulls,
                    patch.Missing,
                    patch.Hides.Span
                );
            if (Count(definition, value) > allowed)
            {
                return TooMany(maxItems);
            }
        }

        return null;
    }

    /// <summary>
    /// Checks the patches in the "then" or "else" branch of a transaction. Patches of the same row count together.
    /// </summary>
    public static ValidationError? CheckBranch(
        IRowReader rows,
        IReadOnlyDictionary<string, Table> tables,
        IEnumerable<Operation> branch,
        long maxItems
    ) =>
        branch
            .OfType<Operation.Patch>()
            .GroupBy(static patch => (patch.Table, Convert.ToHexString(patch.Key.Span)))
            .Select(ofRow => CheckPatches(rows, tables[ofRow.Key.Table].Definition, [.. ofRow], maxItems))
            .FirstOrDefault(static error => error is not null);

    /// <summary>The columns of a row or patch, and the elements and members of its sets and maps.</summary>
    public static long Count(TableDefinition definition, ReadOnlyMemory<byte> json) =>
        MergedItems.Count(definition.Forms, json);

    /// <summary>Whether the limit applies to a table: it is shared, and merges its rows column by column.</summary>
    public static bool IsBounded(TableDefinition definition) =>
        definition is { Conflicts: ConflictRule.Merge, Sites.IsEmpty: false };

    private static ValidationError TooMany(long maxItems) =>
        new(Path: "", MergedItems.TooManyMessage(maxItems), ValidationErrorKind.TooLong);
}
