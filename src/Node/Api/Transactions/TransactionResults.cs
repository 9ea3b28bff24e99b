using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Builds the response of a transaction, with its rows formatted by the definitions that their tables had then.
/// </summary>
internal static class TransactionResults
{
    /// <summary>The length of the rows that a transaction returns.</summary>
    public static long BytesOfRows(Outcome.Transacted outcome) =>
        outcome.Results.Sum(static result =>
            result switch
            {
                OperationResult.Got { Row: { } row } => row.Key.Length + row.Value.Length,
                OperationResult.Ranged ranged => ranged.Rows.Sum(static row => (long)row.Key.Length + row.Value.Length),
                _ => 0,
            }
        );

    /// <summary>The result as JSON.</summary>
    /// <param name="view">The view that it was read from; null when it went through the log.</param>
    public static ResponseRows Format(NodeServices node, Result.Transacted result, IRowReader? view)
    {
        using var newest = view is null ? node.Store.Read() : null;
        var rows = view ?? newest!;
        var (input, outcome) = result;

        // The leader responds to a transaction that went through the log, and it tracks the leases' times itself.
        var leaseTimes =
            result.LeaseTimes
            ?? (LeasesOf(outcome) is { } leases ? LeaseTimes.GetIfLeader(node, leases, outcome.Revision) : null);
        var response = new ResponseRows();
        var operations = outcome.Succeeded ? input.Then : input.Else;
        // The skeleton is the JSON without the rows. The callback marks where each belongs, and they are converted only
        // when they are sent, to save memory.
        response.Skeleton = ResultWriter.ToJson(
            outcome,
            operations,
            (json, table, read, keysOnly) =>
            {
                var form = FormOf(node.Definitions, rows, table, outcome.Revision, leaseTimes);
                foreach (var row in read)
                {
                    response.Add(json, row, form, keysOnly);
                }
            }
        );
        return response;
    }

    /// <summary>The leases of the rows that it read; null for none.</summary>
    public static List<long>? LeasesOf(Outcome.Transacted outcome)
    {
        List<long>? leases = null;
        foreach (var result in outcome.Results)
        {
            ReadOnlySpan<Row> rows = result switch
            {
                OperationResult.Got { Row: { Lease: > 0 } row } => new[] { row },
                OperationResult.Ranged ranged => ranged.Rows.AsSpan(),
                _ => default,
            };
            foreach (var row in rows)
            {
                if (row.Lease > 0)
                {
                    (leases ??= []).Add(row.Lease);
                }
            }
        }

        return leases;
    }

    /// <summary>
    /// The format of a table's rows at the transaction's revision, so that a replay formats them as the first response
    /// did. If that revision was compacted, rows are returned as they were stored.
    /// </summary>
    private static RowForm FormOf(
        Definitions definitions,
        IRowReader rows,
        string table,
        long revision,
        IReadOnlyDictionary<long, long>? leaseTimes
    )
    {
        revision = Math.Min(revision, rows.Position.Revision);
        var found = revision >= rows.OldestRevision ? definitions.Find(rows, table, revision) : null;
        // A built-in table has no columns, so its form leaves the values as they are.
        return new RowForm(found ?? Table.BuiltIn(table)) { LeaseTimes = leaseTimes };
    }
}
