using System.Collections.Immutable;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Lets a dropped column be added again without changing what old rows show in it. A row that was written before a
/// column was added lacks that column, and shows its <see cref="Column.ValueInOlderRows"/>: the default that it had
/// when it was added. A definition therefore remembers the columns whose default has changed since.
/// </summary>
/// <remarks>
/// For example, <c>paid</c> is added with the default false, which is later changed to true. Then an older version of a
/// service drops the column, and a newer one adds it again, with the default true. The old rows must still show false.
/// </remarks>
internal static class ChangedDefaults
{
    /// <summary>
    /// The JSON value that existing rows show in a column that is being added: the remembered one if the same column
    /// was dropped earlier, and otherwise its constant default. Null if there is neither.
    /// </summary>
    public static byte[]? ValueInOlderRows(TableDefinition before, Column added) =>
        before.ChangedDefaults.FirstOrDefault(dropped => IsSame(dropped, added)) is { } returning
            ? returning.ValueInOlderRows
            : ConstantOf(added);

    /// <summary>
    /// The columns to remember after a change of the definition, each in its newest form. If they are too many, those
    /// that were dropped longest ago are forgotten.
    /// </summary>
    public static ImmutableArray<Column> After(TableDefinition before, TableDefinition after)
    {
        // These columns may show null in old rows: the nullable ones that had no constant default so far, and those
        // that are remembered already.
        var mayShowNull = before
            .Columns.Where(static column =>
                column is { Nullable: true, ValueInOlderRows: null } && ConstantOf(column) is null
            )
            .Concat(before.ChangedDefaults)
            .Select(static column => column.Name)
            .ToHashSet();
        return
        [
            .. after
                .Columns.Concat(before.Columns)
                .Concat(before.ChangedDefaults)
                .DistinctBy(static column => column.Name)
                .Where(HasOtherDefaultThanOlderRows)
                .Where(column => NeedsRemembering(column, after, mayShowNull))
                .Take(TableDefinition.MaxColumns),
        ];
    }

    // A column whose default is still what its older rows show can be added again without being remembered.
    private static bool HasOtherDefaultThanOlderRows(Column column) =>
        !ConstantOf(column).AsSpan().SequenceEqual(column.ValueInOlderRows);

    private static bool NeedsRemembering(Column column, TableDefinition after, HashSet<string> mayShowNull)
    {
        if (column.ValueInOlderRows is not null)
        {
            // The definition has that value for as long as it has the column, so remember it only once it is dropped.
            return after.IndexOf(column.Name) < 0;
        }

        // Say "note" was added as nullable, so that old rows show null, and now gets the default "none". It then looks
        // like a column that had this default from the table's creation. So it is remembered from this change on.
        return column.Nullable && mayShowNull.Contains(column.Name);
    }

    private static byte[]? ConstantOf(Column column) => (column.Default as ColumnDefault.Constant)?.Json;

    private static bool IsSame(Column one, Column other) =>
        (one.Name, one.Type.Name, one.Nullable, one.Merge) == (other.Name, other.Type.Name, other.Nullable, other.Merge)
        && ConstantOf(one).AsSpan().SequenceEqual(ConstantOf(other));
}
