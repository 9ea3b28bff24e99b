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
    /// The columns to remember after a change of the definition. If they are too many, those that were dropped longest
    /// ago are forgotten.
    /// </summary>
    public static ImmutableArray<Column> After(TableDefinition before, TableDefinition after)
    {
        // A column that has a ValueInOlderRows keeps it in the definition, so it needs remembering only once it is
        // dropped. A nullable column without one is ambiguous as soon as it gets a default: it may have been added
        // later, so that old rows show null, or date from the first definition, so that no row lacks it. It is
        // therefore remembered from the change that gives it the default. These are the names of the candidates.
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
                // Only a column whose default differs from what older rows show needs remembering.
                .Where(static column => !ConstantOf(column).AsSpan().SequenceEqual(column.ValueInOlderRows))
                .Where(column =>
                    column.ValueInOlderRows is null
                        ? column.Nullable && mayShowNull.Contains(column.Name)
                        : after.IndexOf(column.Name) < 0
                )
                .Take(TableDefinition.MaxColumns),
        ];
    }

    private static byte[]? ConstantOf(Column column) => (column.Default as ColumnDefault.Constant)?.Json;

    private static bool IsSame(Column one, Column other) =>
        (one.Name, one.Type.Name, one.Nullable, one.Merge) == (other.Name, other.Type.Name, other.Nullable, other.Merge)
        && ConstantOf(one).AsSpan().SequenceEqual(ConstantOf(other));
}
