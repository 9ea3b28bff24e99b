using System.Collections.Immutable;
using System.Text.Json;

namespace RaftCluster.StateMachine.Indexes;

/// <summary>
/// Checks a secondary index against the JSON of its table's definition, when either is created or changed. The leader
/// runs these checks before it proposes. The state machine repeats them, because the definition can change in between.
/// Each check returns what is wrong, or null.
/// </summary>
public static class IndexRules
{
    /// <summary>Why a leaderless table is rejected. Stored results contain this text, so it must not change.</summary>
    public const string LeaderlessReason = "a table without a leader can't have indexes";

    /// <summary>Checks that a table of this kind can have an index.</summary>
    public static string? CheckTable(ReadOnlyMemory<byte> definition, bool isUnique)
    {
        using var json = JsonDocument.Parse(definition);
        if (json.RootElement.TryGetProperty("leaderless", out _))
        {
            return LeaderlessReason;
        }

        if (!json.RootElement.TryGetProperty("columns", out _))
        {
            return "a table without columns can't have indexes";
        }

        return isUnique && json.RootElement.TryGetProperty("sites", out _)
            ? "a shared table can't have a unique index, because two sites may write the same value"
            : null;
    }

    /// <summary>Finds the columns of a new index.</summary>
    public static string? FindColumns(
        ReadOnlyMemory<byte> definition,
        IEnumerable<string> names,
        out ImmutableArray<IndexColumn> columns
    )
    {
        using var json = JsonDocument.Parse(definition);
        columns = [];
        foreach (var name in names)
        {
            if (IndexColumn.Find(json.RootElement, name) is not { } column)
            {
                return $"the table has no column '{name}'";
            }

            if (!column.IsOrdered)
            {
                return $"the column '{name}' is of type {column.Type}, and an index needs string, number or boolean";
            }

            columns = columns.Add(column);
        }

        return null;
    }

    /// <summary>The index as it is once it shows the nulls that a new definition of its table allows.</summary>
    public static TableIndex Widen(ReadOnlyMemory<byte> definition, TableIndex index)
    {
        using var json = JsonDocument.Parse(definition);
        var columns = index.Columns.Select(column =>
            IndexColumn.Find(json.RootElement, column.Name) is { ShowsNull: true }
                ? column with
                {
                    ShowsNull = true,
                }
                : column
        );
        return index with { Columns = [.. columns] };
    }

    /// <summary>Checks that an index's existing entries stay valid under a new definition of its table.</summary>
    public static string? CheckChange(ReadOnlyMemory<byte> definition, TableIndex index)
    {
        // A failed index has no entries.
        if (index.State == IndexState.Failed)
        {
            return null;
        }

        using var json = JsonDocument.Parse(definition);
        foreach (var before in index.Columns)
        {
            if (IndexColumn.Find(json.RootElement, before.Name) is not { } after)
            {
                return $"the definition lacks the column '{before.Name}'";
            }

            if (!after.ShowsSameAs(before))
            {
                return $"the definition changes the type or the values of the column '{before.Name}'";
            }
        }

        return CheckTable(definition, index.IsUnique);
    }
}
