using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Validates the change of a table's definition. Existing rows are never rewritten, so a change is accepted only if
/// each of them can be presented under the new definition.
/// </summary>
internal static class DefinitionChange
{
    /// <summary>Validates a change, and computes the definition to store.</summary>
    /// <param name="before">The current definition.</param>
    /// <param name="requested">The requested definition.</param>
    /// <param name="after">
    /// The definition to store: the requested one, plus the values that older rows show in the columns they lack.
    /// </param>
    /// <returns>Why the change is not possible; null if it is.</returns>
    public static ValidationError? Decide(TableDefinition before, TableDefinition requested, out TableDefinition after)
    {
        after = requested;
        if (before.Key != requested.Key)
        {
            return new ValidationError("key", "can't change: the existing rows already have their keys");
        }

        if (LeaderlessDefinition.CheckChange(before, requested) is { } leaderlessError)
        {
            return leaderlessError;
        }

        // A free table has no declared columns: its rows are any JSON objects.
        if (before.IsFree != requested.IsFree)
        {
            return new ValidationError(
                "columns",
                before.IsFree
                    ? "can't be given to a table whose rows are any JSON objects: make a new table"
                    : "can't be dropped altogether: make a new table, whose rows are any JSON objects"
            );
        }

        if (requested.IsFree)
        {
            return null;
        }

        // A column's merge rule can't change if the stored rows depend on it: in a table without a leader, or one that
        // is shared before and after the change. Devices' uploads use the rules too, but leave plain rows.
        var storesByMergeRules = before.Leaderless is not null || !(before.Sites.IsEmpty || requested.Sites.IsEmpty);
        var columns = ImmutableArray.CreateBuilder<Column>(requested.Columns.Length);
        for (var at = 0; at < requested.Columns.Length; at++)
        {
            var column = requested.Columns[at];
            var index = before.IndexOf(column.Name);
            var isNew = index < 0;
            var error = isNew
                ? Add(column, out column)
                : Change(before.Columns[index], column, storesByMergeRules, out column);
            if (error is not null)
            {
                // Add and Change leave the error's path empty. It becomes the column's name here.
                return error.In(JsonPaths.Member("", requested.Columns[at].Name));
            }

            columns.Add(column);
        }

        after = requested with { Columns = columns.MoveToImmutable() };
        return null;
    }

    /// <summary>
    /// Validates a new column. Existing rows show its default if that is a constant, and otherwise null.
    /// </summary>
    private static ValidationError? Add(Column added, out Column result)
    {
        result = added with { ValueInOlderRows = (added.Default as ColumnDefault.Constant)?.Json };
        return result.Nullable || result.ValueInOlderRows is not null
            ? null
            : new ValidationError(
                "",
                "is new and has no value for the existing rows: it must be nullable, or have a constant default"
            );
    }

    /// <summary>Validates the change of an existing column, which keeps the value that older rows show in it.</summary>
    private static ValidationError? Change(Column before, Column requested, bool storesByMergeRules, out Column result)
    {
        result = requested with { ValueInOlderRows = before.ValueInOlderRows };
        if (before.Type != requested.Type && requested.Type != ColumnType.Any)
        {
            return new ValidationError(
                "",
                $"can't become {requested.Type.Name()}: it is {before.Type.Name()}, and can only become any"
            );
        }

        if (before.Merge != requested.Merge && storesByMergeRules)
        {
            return new ValidationError(
                "",
                $"can't be merged as {requested.Merge.Name()}: it is {before.Merge.Name()}, "
                    + $"and the rows are kept by that"
            );
        }

        return before.Nullable && !requested.Nullable
            ? new ValidationError("", "must stay nullable: there may be rows without a value in it")
            : null;
    }
}
