using System.Collections.Immutable;
using RaftCluster.StateMachine.Json;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A column that a table has lost, while its rows may still have values of it that no read shows.</summary>
/// <param name="Values">The kinds of values that it may have left.</param>
/// <param name="IsOmitted">
/// Whether a whole definition has only left it out. An older program does that unawares, so adding the column again
/// must not erase its values.
/// </param>
internal sealed record FormerColumn(string Name, ValueKinds Values, bool IsOmitted)
{
    /// <summary>The former columns after a change of a definition, newest first.</summary>
    /// <param name="named">The column that the request adds or drops explicitly; null for a whole definition.</param>
    /// <param name="erases">Whether the request asks to erase even the values of an omitted column.</param>
    public static ImmutableArray<FormerColumn> After(
        TableDefinition? before,
        TableDefinition after,
        string? named,
        bool erases = false
    )
    {
        if (before is null or { IsFree: true })
        {
            return [];
        }

        var lost =
            from column in before.Columns
            where after.Find(column.Name) is null
            let earlier = before.FindFormer(column.Name)?.Values ?? ValueKinds.None
            select new FormerColumn(column.Name, column.Shown | earlier, IsOmitted: column.Name != named);
        var stillHidden =
            from former in before.FormerColumns
            where !(former.Name == named && StartsEmpty(before, named, erases))
            where (former.Values & (after.Find(former.Name)?.Hidden ?? ValueKinds.All)) != ValueKinds.None
            select former;
        return [.. lost.Concat(stillHidden).DistinctBy(static former => former.Name).Take(TableDefinition.MaxColumns)];
    }

    /// <summary>
    /// Whether adding a single column erases the values under its name. It also does without a record, as it did in the
    /// releases that kept none.
    /// </summary>
    public static bool StartsEmpty(TableDefinition before, string column, bool erases) =>
        before.Find(column) is null && (erases || before.FindFormer(column) is not { IsOmitted: true });

    /// <summary>Whether a new or changed column starts to show the values of one that was only omitted.</summary>
    public static bool Returns(TableDefinition before, Column column) =>
        before.FindFormer(column.Name) is { IsOmitted: true } former
        && (former.Values & (before.Find(column.Name)?.Hidden ?? ValueKinds.All) & column.Shown) != ValueKinds.None;
}
