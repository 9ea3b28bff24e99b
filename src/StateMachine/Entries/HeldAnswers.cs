using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Counts the rows in an outcome against the memory of its entry. Each transaction's response has a size limit, but one
/// entry can have thousands of transactions.
/// </summary>
internal static class HeldAnswers
{
    /// <summary>Retains the rows of an outcome until the response is sent.</summary>
    /// <returns>An equal outcome.</returns>
    public static Outcome Hold(this IRowChanges rows, Outcome outcome) => outcome switch
    {
        Outcome.Transacted done when HasRows(done.Results) => done with { Results = Hold(rows, done.Results) },
        Outcome.Replayed replayed => replayed with { First = Hold(rows, replayed.First) },
        _ => outcome,
    };

    private static bool HasRows(ImmutableArray<OperationResult> results) => results.Any(static result =>
        result is OperationResult.Got { Row: not null } or OperationResult.Ranged { Rows.Length: > 0 }
            or OperationResult.Chosen);

    private static ImmutableArray<OperationResult> Hold(IRowChanges rows, ImmutableArray<OperationResult> results) =>
        ImmutableArray.CreateRange(results, static (result, rows) => Hold(rows, result), rows);

    private static OperationResult Hold(IRowChanges rows, OperationResult result) => result switch
    {
        OperationResult.Got { Row: { } row } => new OperationResult.Got(Hold(rows, row)),
        OperationResult.Ranged ranged =>
            ranged with { Rows = ImmutableArray.CreateRange(ranged.Rows, static (row, rows) => Hold(rows, row), rows) },
        OperationResult.Chosen chosen => chosen with { Results = Hold(rows, chosen.Results) },
        _ => result,
    };

    private static Row Hold(IRowChanges rows, Row row)
    {
        var key = rows.HoldForAnswer(row.Key);
var value = rows.HoldForAnswer(row.Value);
        return key.Equals(row.Key) && value.Equals(row.Value) ? row : row with { Key = key, Value = value };
    }
}
