using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Tables;

/// <summary>
/// Bounds the sets and maps of a shared row before its write enters the log. Every node of every site holds several
/// objects for each element while it merges, and none can refuse then.
/// </summary>
internal static class SharedItems
{
    /// <summary>64 for each MiB of the heap, as without a leader.</summary>
    public static long Most { get; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes >> 14;

    /// <summary>Refuses a whole row.</summary>
    public static Fault? CheckRow(TableDefinition definition, JsonElement row, long most) =>
        IsBounded(definition) && Count(definition, row) > most ? TooMany(most) : null;

    /// <summary>Refuses a patch by which a row grows beyond the bound.</summary>
    public static Fault? CheckPatch(IRowReader rows, TableDefinition definition, Operation.Patch patch, long most)
    {
        if (!IsBounded(definition) || rows.Get(patch.Table, patch.Key.Span, rows.Position.Revision) is not { } row
            || row.Value.Length + patch.Value.Length <= most)
        {
            return null;
        }

        using var before = JsonDocument.Parse(row.Value, StrictJson.Options);
        using var change = JsonDocument.Parse(patch.Value, StrictJson.Options);
        using var after = JsonDocument.Parse(
            MergePatch.Apply(before.RootElement, change.RootElement, patch.KeepNulls), StrictJson.Options);
        return Count(definition, after.RootElement) > Math.Max(most, Count(definition, before.RootElement))
            ? TooMany(most)
            : null;
    }

    /// <summary>The columns of a row or patch, and the elements and members of its sets and maps.</summary>
    public static long Count(TableDefinition definition, JsonElement row) => row.ValueKind != JsonValueKind.Object
        ? 0
        : row.EnumerateObject().Sum(
            member => (definition.Forms.GetValueOrDefault(member.Name).Rule, member.Value.ValueKind) switch
            {
                (ColumnRule.Set, JsonValueKind.Array) => member.Value.GetArrayLength(),
                (ColumnRule.Map, JsonValueKind.Object) => member.Value.GetPropertyCount(),
                _ => 1L,
            });

    private static bool IsBounded(TableDefinition definition) =>
        definition is { Conflicts: ConflictRule.Merge, Sites.IsEmpty: false };

    private static Fault TooMany(long most) => new(
        "",
        $"gives the row more than {most} columns, elements and members, which is the most with this node's memory: "
        + "spread them over more rows, or give the nodes of all sites more memory",
        FaultKind.TooLong);
}
