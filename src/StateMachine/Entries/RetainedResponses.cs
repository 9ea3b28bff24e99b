using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Counts the rows in an outcome against the memory of its entry. Each transaction's response has a size limit, but one
/// entry can have thousands of transactions. Keys and values that exceed the entry's budget are moved to a file.
/// </summary>
internal static class RetainedResponses
{
    /// <summary>Retains the rows of an outcome until the response is sent.</summary>
    /// <returns>An outcome with the same content, whose bytes may now be in that file.</returns>
    public static Outcome Retain(this IRowChanges rows, Outcome outcome) =>
        outcome switch
        {
            Outcome.Transacted done when HasRows(done.Results) => done with { Results = Retain(rows, done.Results) },
            Outcome.Replayed replayed => replayed with { First = Retain(rows, replayed.First) },
            _ => outcome,
        };

    /// <summary>
    /// Whether results may have rows. A nested transaction (<c>Chosen</c>) counts without being inspected.
    /// </summary>
    private static bool HasRows(ImmutableArray<OperationResult> results) =>
        results.Any(static result =>
            result
                is OperationResult.Got { Row: not null }
                    or OperationResult.Ranged { Rows.Length: > 0 }
                    or OperationResult.Chosen
        );

    private static ImmutableArray<OperationResult> Retain(IRowChanges rows, ImmutableArray<OperationResult> results) =>
        ImmutableArray.CreateRange(results, static (result, rows) => Retain(rows, result), rows);

    private static OperationResult Retain(IRowChanges rows, OperationResult result) =>
        result switch
        {
            OperationResult.Got { Row: { } row } => new OperationResult.Got(Retain(rows, row)),
            OperationResult.Ranged ranged => ranged with
            {
                Rows = ImmutableArray.CreateRange(ranged.Rows, static (row, rows) => Retain(rows, row), rows),
            },
            OperationResult.Chosen chosen => chosen with { Results = Retain(rows, chosen.Results) },
            _ => result,
        };

    private static Row Retain(IRowChanges rows, Row row)
    {
        var key = rows.RetainForResponse(row.Key);
        var value = rows.RetainForResponse(row.Value);
        // Equals compares the location of the bytes, not their content. Copy the row only if they were moved.
        return key.Equals(row.Key) && value.Equals(row.Value) ? row : row with { Key = key, Value = value };
    }
}
