using System.Collections.Immutable;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Remembers the columns whose default is not what older rows show, so that a drop and its undoing change no row. Say
/// <c>paid</c> is added with the default false, which later becomes true. The definition that undoes a drop has only
/// true, and the old rows must still show false.
/// </summary>
internal static class ChangedDefaults
{
    /// <summary>What older rows show in a column that a table lacks so far.</summary>
    public static byte[]? ValueInOlderRows(TableDefinition before, Column added) =>
        before.ChangedDefaults.FirstOrDefault(dropped => IsSame(dropped, added)) is { } returning
            ? returning.ValueInOlderRows
            : ConstantOf(added);

    /// <summary>What to remember after a change of the columns. The oldest drops are forgotten first.</summary>
    public static ImmutableArray<Column> After(TableDefinition before, TableDefinition after)
    {
        // A column that the table still has carries its own value. But without one, it looks like a column of the first
        // definition, which no row lacks. So it is remembered from the change that gives it a default.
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
