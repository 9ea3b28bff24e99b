using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Validates the table that a request names, and builds the errors about it. A check returns null if it passes.
/// <c>field</c> is where the request names the table.
/// </summary>
internal static class TableChecks
{
    public static Problem? Check(string field, string table) =>
        (SystemTables.IsSystem(table) && Encoding.UTF8.GetByteCount(table) <= FieldLimits.MaximumTableLength)
        || TableNames.IsValid(table)
            ? null
            : Problem.Malformed(field, $"{field} is not a valid table name: {TableNames.Form}");

    public static Problem? CheckWritable(string field, string table) =>
        SystemTables.IsSystem(table)
            ? Problem.Malformed(field, $"{table} is a system table: it can be read, not written")
            : null;

    public static Problem Absent(string table, string? field = null) =>
        new(ProblemCode.TableAbsent, $"there is no table '{table}'", field);

    /// <summary>The error for a transaction, a batch or a lock that names a table without a leader.</summary>
    /// <param name="field">Where the request names it.</param>
    public static Problem NeedsLeader(string table, string field) =>
        Problem.Malformed(
            field,
            $"{table} has no leader, so it does not support transactions, batches, locks or the change feed: read "
                + $"and write its rows one by one at /v1/tables/{table}/rows/KEY, or use a table with a leader; "
                + "nothing was done"
        );

    /// <summary>
    /// The table's definition as this node has it, which for the built-in <c>kv</c> includes its quota; null for none.
    /// </summary>
    public static TableDefinition? Stored(RequestContext request, string table)
    {
        using var rows = request.ReadRows();
        return request.Node.Definitions.FindWithQuota(rows, table, rows.Position.Revision)?.Definition;
    }

    /// <summary>Rejects the removal of a table that is built in or shared.</summary>
    public static Problem? CheckRemovable(RequestContext request, string table)
    {
        if (table == TableNames.KeyValue)
        {
            return new Problem(
                ProblemCode.TableConflict,
                "kv is built in and can't be removed; a PUT of {} removes its quota",
                "table"
            );
        }

        using var rows = request.ReadRows();
        return request.Node.Definitions.Find(rows, table, rows.Position.Revision) is { Definition.Sites.IsEmpty: false }
            ? new Problem(
                ProblemCode.TableConflict,
                $"{table} is shared, and dropping it would delete its rows at all sites: run 'raftctl table unshare "
                    + $"{table}' first",
                "table"
            )
            : null;
    }

    /// <summary>Rejects a read of a table without a leader at an earlier revision.</summary>
    public static Problem NoHistory() =>
        Problem.Malformed(
            "rev",
            "rev applies only to tables with a leader: this one has no history, and keeps only the newest version; "
                + "leave rev out, or use a table with a leader"
        );

    /// <summary>Rejects the delete of a range in a table without a leader.</summary>
    public static Problem NoRangeDelete(Table table) =>
        Problem.Malformed(
            "method",
            $"a range delete is atomic, so it needs a table with a leader; in {table.Name} remove the rows one by "
                + "one, or drop the table and create it again"
        );
}
