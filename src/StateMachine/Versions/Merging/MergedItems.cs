using System.Text.Json;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// Counts the items of a row that is merged column by column. Each needs memory during a merge, so a write that would
/// give a row too many is rejected.
/// </summary>
public static class MergedItems
{
    /// <summary>
    /// Counts the items of a row or a patch: the elements of each set, the members of each map, and one for every other
    /// column.
    /// </summary>
    /// <param name="forms">The merge rule of each column, by the column's name.</param>
    /// <param name="row">The row or the patch.</param>
    public static long Count(IReadOnlyDictionary<string, ColumnForm> forms, JsonElement row) =>
        row.ValueKind != JsonValueKind.Object
            ? 0
            : row.EnumerateObject()
                .Sum(member =>
                    (forms.GetValueOrDefault(member.Name).Rule, member.Value.ValueKind) switch
                    {
                        (ColumnRule.Set, JsonValueKind.Array) => member.Value.GetArrayLength(),
                        (ColumnRule.Map, JsonValueKind.Object) => member.Value.GetPropertyCount(),
                        _ => 1L,
                    }
                );

    /// <summary>Parses a row or a patch, and counts its items like the other overload.</summary>
    public static long Count(IReadOnlyDictionary<string, ColumnForm> forms, ReadOnlyMemory<byte> json)
    {
        using var row = JsonIdentity.Parse(json);
        return Count(forms, row.RootElement);
    }

    public static string TooManyMessage(long maximum) =>
        $"gives the row more than {maximum} columns, elements and members, which is the most with this node's memory: "
        + "spread them over more rows, or give the nodes of all sites more memory";
}
