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
    /// <param name="wanted">The requested definition.</param>
    /// <param name="after">
    /// The definition to store: the requested one, plus the values that older rows show in the columns they lack.
    /// </param>
    /// <returns>Why the change is not possible; null if it is.</returns>
    public static Fault? Decide(TableDefinition before, TableDefinition wanted, out TableDefinition after)
    {
        after = wanted;
        if (before.Key != wanted.Key)
        {
            return new Fault("key", "can't change: the rows that are there have the keys they have");
        }

        if (LeaderlessDefinition.CheckChange(before, wanted) is { } otherwise)
        {
            return otherwise;
        }

        if (before.IsFree != wanted.IsFree)
        {
            return new Fault("columns", before.IsFree
                ? "can't be given to a table whose rows are any JSON objects: make a new table"
                : "can't be dropped altogether: make a new table, whose rows are any JSON objects");
        }

        if (wanted.IsFree)
        {
            return null;
        }

        // Only shared tables and tables without a leader store rows in a form that depends on the merge rules. Uploads
        // merge into plain rows.
        var keepsByRules = before.Leaderless is not null || !(before.Sites.IsEmpty || wanted.Sites.IsEmpty);
        var columns = ImmutableArray.CreateBuilder<Column>(wanted.Columns.Length);
        for (var at = 0; at < wanted.Columns.Length; at++)
        {
            var column = wanted.Columns[at];
            var place = before.PlaceOf(column.Name);
            var fault = place < 0
                ? Add(column, out column)
                : Change(before.Columns[place], column, keepsByRules, out column);
            if (fault is not null)
            {
                return fault.In(Places.Member("", wanted.Columns[at].Name));
            }

            columns.Add(column);
        }

        after = wanted with { Columns = columns.MoveToImmutable() };
        return null;
    }

    private static Fault? Add(Column added, out Column kept)
    {
        kept = added with { Earlier = (added.Default as ColumnDefault.Constant)?.Json };
        return kept.Nullable || kept.Earlier is not null
            ? null
            : new Fault("", "is new and has nothing for the rows that are there: it must be nullable, or have a constant default");
    }

    private static Fault? Change(Column before, Column wanted, bool keepsByRules, out Column kept)
    {
        kept = wanted with { Earlier = before.Earlier };
        if (before.Type != wanted.Type && wanted.Type != ColumnType.Any)
        {
            return new Fault("", $"can't become {wanted.Type.Name()}: it is {before.Type.Name()}, and can only become any");
        }

        if (before.Merge != wanted.Merge && keepsByRules)
        {
            return new Fault("", $"can't be merged as {wanted.Merge.Name()}: it is {before.Merge.Name()}, and the rows are kept by that");
        }

        return before.Nullable && !wanted.Nullable
            ? new Fault("", "can't stop to be nullable: there may be rows without a value in it")
            : null;
    }
}
