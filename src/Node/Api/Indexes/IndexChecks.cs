using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;

namespace RaftCluster.Node.Api;

/// <summary>
/// Validates requests that involve a table's secondary indexes, and builds their errors. A check returns null if it
/// passes.
/// </summary>
internal static class IndexChecks
{
    public static Problem? CheckName(string name) =>
        TableNames.IsValid(name)
            ? null
            : Problem.Malformed("index", $"index is not a valid name of an index: {TableNames.Form}");

    public static Problem Absent(string table, string name) =>
        new(ProblemCode.NoSuchIndex, $"the table '{table}' has no index '{name}'", "index");

    /// <summary>
    /// The error for a write that violates a unique index. It names only the index, because the caller may have no
    /// right to read the other row.
    /// </summary>
    public static Problem Violated(Outcome.Failed failed) =>
        new(
            ProblemCode.UniqueViolation,
            $"another row has the same values in the unique index '{failed.Detail}'; nothing changed"
        )
        {
            Index = failed.Detail,
            Revision = failed.Revision,
        };

    /// <summary>Finds an index that can be read.</summary>
    public static Problem? FindReady(
        ImmutableArray<TableIndex> indexes,
        string table,
        string name,
        out TableIndex? index
    )
    {
        index = indexes.FirstOrDefault(each => each.Name == name);
        return index?.State switch
        {
            null => Absent(table, name),
            IndexState.Ready => null,
            IndexState.Building => new(ProblemCode.IndexNotReady, $"the index '{name}' is still being built", "index")
            {
                Retryable = true,
            },
            _ => new(ProblemCode.IndexNotReady, $"the index '{name}' has failed: {index!.Error}", "index"),
        };
    }

    /// <summary>Rejects a new stored definition of a table that one of its indexes does not fit.</summary>
    public static Problem? CheckDefinition(IRowReader rows, string table, byte[] definition)
    {
        foreach (var index in TableIndex.Of(rows, table, rows.Position.Revision))
        {
            if (IndexRules.CheckChange(definition, index) is { } reason)
            {
                return new Problem(ProblemCode.TableConflict, $"{reason}: drop the index '{index.Name}' first")
                {
                    Index = index.Name,
                };
            }
        }

        return null;
    }
}
