using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Creates the warnings for a definition that adds a dropped column again. Dropping only hides a column: the rows keep
/// its values, and a whole definition that has it shows them, which undoes the drop.
/// </summary>
internal static class HiddenColumns
{
    private const int MaximumRowsRead = 1000;
    private const int MaximumBytesRead = 1 << 20;
    private const string Restore = "drop the column, and PUT a whole definition that has it";

    /// <summary>The warnings for a change of a table's definition.</summary>
    public static IEnumerable<string> WarningsOf(
        IRowReader rows,
        string table,
        TableDefinition? before,
        TableDefinition after
    )
    {
        // A free table has no columns: its rows are any JSON objects.
        if (before is null || before.IsFree || after.IsFree)
        {
            yield break;
        }

        foreach (
            var column in after.Columns.Where(each =>
                before.Find(each.Name) is not null && FormerColumn.ShowsOmittedValues(before, each)
            )
        )
        {
            yield return $"rows show their values of {column.Name} again, if they have any from before it was omitted";
        }

        foreach (var column in after.Columns.Where(each => before.Find(each.Name) is null))
        {
            if (RiskOfAdding(before, after, column, column.Name) is { } risk)
            {
                yield return risk;
            }
        }

        var returning = FindStored(rows, table, Missing(after, before));
        if (returning.Count > 0)
        {
            yield return $"rows still have values of {string.Join(", ", returning)} from before it was dropped, and "
                + "show those that fit its type. To start from the default, give the column a new name";
        }
    }

    /// <summary>The columns of one definition that the other lacks.</summary>
    public static List<string> Missing(TableDefinition one, TableDefinition other) =>
        [
            .. (one.IsFree ? [] : one.Columns)
                .Select(static column => column.Name)
                .Where(name => other.IndexOf(name) < 0),
        ];

    /// <summary>How rows may differ from before a column's drop, in ways that no check here can rule out.</summary>
    /// <param name="name">What the warning calls the column.</param>
    public static string? RiskOfAdding(TableDefinition table, TableDefinition after, Column column, string name)
    {
        // A drop below state version 8 left no record, and a sum can lose a value, so it always gets the warning.
        if (column.Merge != ColumnRule.Sum && table.FindFormer(column.Name) is null)
        {
            return null;
        }

        var isShared = !table.Sites.IsEmpty;
        if (
            isShared
            && table.Conflicts == ConflictRule.Merge
            && column is { Nullable: true, ValueInOlderRows: not null }
            && table.FindFormer(column.Name) is { NullsUpTo: null }
        )
        {
            return $"rows that were created by 'add' now show the default of {name}, even if they showed null "
                + $"before it was dropped. To keep null, {Restore} without a default";
        }

        // A table with recorded changes keeps such a number.
        return column.Merge == ColumnRule.Sum && isShared && after.Sharing.Changes is null
            ? $"if {name} existed before and was not a sum, an old value with more than 1,000 digits is lost when "
                + $"its row is next written. To keep the remaining ones, {Restore} with its former rule and a default"
            : null;
    }

    /// <summary>
    /// Which of the columns appear in the table's first rows. Only those are read, because defining a table must not
    /// wait for a full scan.
    /// </summary>
    private static List<string> FindStored(IRowReader rows, string table, List<string> columns)
    {
        var stored = new HashSet<string>(StringComparer.Ordinal);
        var bytes = 0L;
        var first = rows.Range(table, KeyRange.All, rows.Position.Revision).Take(MaximumRowsRead);
        foreach (var row in columns.Count > 0 ? first.TakeWhile(_ => bytes < MaximumBytesRead) : [])
        {
            bytes += row.Value.Length;
            using var json = JsonDocument.Parse(row.Value, new JsonDocumentOptions { MaxDepth = int.MaxValue });
            if (json.RootElement.ValueKind == JsonValueKind.Object)
            {
                stored.UnionWith(json.RootElement.EnumerateObject().Select(static member => member.Name));
            }
        }

        return columns.FindAll(stored.Contains);
    }
}
