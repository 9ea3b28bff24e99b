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
            : Problem.Malformed("index", $"index is not a valid index name: {TableNames.Form}");

    /// <summary>Reads the remaining members of an index's definition. The reader has the error afterwards.</summary>
    public static Operation.DefineIndex Read(ObjectReader reader, string table, string name)
    {
        var columns = reader.List<string>("columns", min: 1, TableIndex.MaxColumns, ObjectReader.ParseText);
        var define = new Operation.DefineIndex(table, name, columns, reader.Flag("unique"));
        reader.End();
        if (columns.IsEmpty)
        {
            reader.Fail(new ValidationError("columns", "is missing"));
        }
        else if (columns.Distinct().Count() < columns.Length)
        {
            reader.Fail(new ValidationError("columns", "has a column twice"));
        }

        return define;
    }

    /// <summary>Checks that the table with this stored definition can have an index, and finds its columns.</summary>
    public static Problem? CheckNew(
        ReadOnlyMemory<byte> definition,
        Operation.DefineIndex define,
        out ImmutableArray<IndexColumn> columns
    )
    {
        var error = IndexRules.FindColumns(definition, define.Columns, out columns);
        if (IndexRules.CheckTable(definition, define.IsUnique) is { } reason)
        {
            var detail = reason == IndexRules.LeaderlessReason ? "a leaderless table can't have indexes" : reason;
            return new Problem(ProblemCode.TableConflict, detail, "table");
        }

        return error is null ? null : Problem.Malformed("columns", $"columns: {error}");
    }

    public static Problem Absent(string table, string name) =>
        new(ProblemCode.NoSuchIndex, $"the table '{table}' has no index '{name}'", "index");

    /// <summary>
    /// The error for a write that violates a unique index. It names only the index, because the caller may have no
    /// right to read the other row.
    /// </summary>
    public static Problem Violated(Outcome.Failed failed, string? field) =>
        new(
            ProblemCode.UniqueViolation,
            $"another row has the same values in the unique index '{failed.Detail}'; nothing changed",
            field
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
    /// <param name="widens">Whether <see cref="Operation.WidenIndexes"/> follows it.</param>
    public static Problem? CheckDefinition(IRowReader rows, string table, byte[] definition, bool widens)
    {
        foreach (var index in TableIndex.Of(rows, table, rows.Position.Revision))
        {
            if (IndexRules.CheckChange(definition, widens ? IndexRules.Widen(definition, index) : index) is { } reason)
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
