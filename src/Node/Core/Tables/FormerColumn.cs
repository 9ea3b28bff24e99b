using System.Collections.Immutable;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// The record of a column that was removed from a table's definition. The rows keep its values, and reads hide them.
/// </summary>
/// <remarks>
/// For example, the string column <c>note</c> is removed. If a whole definition merely omitted it, adding it again
/// shows the old strings. If it was dropped by name, adding it by name erases them first. If it is added as a number,
/// the strings stay hidden, and so this record stays too.
/// </remarks>
/// <param name="Values">The JSON types that the rows may still have under its name.</param>
/// <param name="IsOmitted">Whether a whole definition left it out, as an older program does unawares.</param>
/// <param name="NullsUpTo">
/// In a shared table that merges columns: the last revision with the column, if rows may have shown null in it without
/// storing that, and otherwise 0. Null in other tables, and in a stored record that lacks it.
/// </param>
internal sealed record FormerColumn(string Name, ValueKinds Values, bool IsOmitted, long? NullsUpTo)
{
    /// <summary>The former columns after a change of a definition, newest first.</summary>
    /// <param name="revision">The current revision.</param>
    /// <param name="named">The column that the request adds or drops; null for a whole definition.</param>
    /// <param name="erases">Whether the request asks to erase even the values of an omitted column.</param>
    public static ImmutableArray<FormerColumn> After(
        TableDefinition? before,
        TableDefinition after,
        long revision,
        string? named,
        bool erases = false
    )
    {
        if (before is null or { IsFree: true })
        {
            return [];
        }

        var removed =
            from column in before.Columns
            where after.Find(column.Name) is null
            let earlier = before.FindFormer(column.Name)?.Values ?? ValueKinds.None
            let nullsUpTo = MayLackNulls(before, column) ? revision : 0
            select new FormerColumn(
                column.Name,
                column.Shown | earlier,
                IsOmitted: column.Name != named,
                before is { Sites.IsEmpty: false, Conflicts: ConflictRule.Merge } ? nullsUpTo : null
            );
        var stillHidden =
            from former in before.FormerColumns
            where !(former.Name == named && StartsEmpty(before, named, erases))
            where former.IsHiddenIn(after)
            select former;
        return
        [
            .. removed.Concat(stillHidden).DistinctBy(static former => former.Name).Take(TableDefinition.MaxColumns),
        ];
    }

    /// <summary>A table's former columns, together with those of another site whose rows it has.</summary>
    public static ImmutableArray<FormerColumn> Unite(TableDefinition table, IEnumerable<FormerColumn> others) =>
        [
            .. table
                .FormerColumns.Concat(others.Where(other => !table.IsFree && other.IsHiddenIn(table)))
                .GroupBy(static former => former.Name)
                .Select(static same =>
                    same.Aggregate(static (all, one) => all with { Values = all.Values | one.Values })
                )
                .Take(TableDefinition.MaxColumns),
        ];

    /// <summary>Copies <see cref="IsOmitted"/> from another definition's records of the same columns.</summary>
    public static ImmutableArray<FormerColumn> WithOmissionsOf(
        TableDefinition source,
        ImmutableArray<FormerColumn> columns
    ) => [.. columns.Select(one => one with { IsOmitted = (source.FindFormer(one.Name) ?? one).IsOmitted })];

    /// <summary>Whether a change of the table may show values of this column that were hidden.</summary>
    public bool IsRevealed(TableDefinition before, TableDefinition after) =>
        after.Find(Name) is { } column
        && (before.Find(Name) is not { } old || (Values & old.Hidden & column.Shown) != ValueKinds.None);

    /// <summary>
    /// Whether adding a column by name erases the old values under that name. Only an omitted column keeps them. One
    /// without a record does not.
    /// </summary>
    public static bool StartsEmpty(TableDefinition before, string column, bool erases) =>
        before.Find(column) is null && (erases || before.FindFormer(column) is not { IsOmitted: true });

    /// <summary>Whether a new or changed column starts to show the values of one that was only omitted.</summary>
    public static bool ShowsOmittedValues(TableDefinition before, Column column) =>
        before.FindFormer(column.Name) is { IsOmitted: true } former
        && (former.Values & (before.Find(column.Name)?.Hidden ?? ValueKinds.All) & column.Shown) != ValueKinds.None;

    private bool IsHiddenIn(TableDefinition table) =>
        (Values & (table.Find(Name)?.Hidden ?? ValueKinds.All)) != ValueKinds.None;

    /// <summary>
    /// Whether the operation <c>add</c> may have created rows that lack this column, and so show null in place of its
    /// default. It writes one column, and so can create no row if the table has two required ones.
    /// </summary>
    private static bool MayLackNulls(TableDefinition table, Column column) =>
        column is { Nullable: true, ValueInOlderRows: null, Default: ColumnDefault.Constant }
        && table.Columns.Count(static other => other is { Nullable: false, ValueInOlderRows: null }) <= 1;
}
