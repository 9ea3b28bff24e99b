using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Evaluates the conditions of nested transactions before the first operation runs, so that none of them sees the
/// transaction's own writes.
/// </summary>
internal static class Decisions
{
    /// <summary>
    /// Evaluates the nested transactions (<see cref="Operation.Choose"/>) that a list of operations will reach.
    /// </summary>
    /// <param name="branch">The outer transaction's operations that will run: its "then" or its "else".</param>
    /// <param name="rows">The rows before the first operation.</param>
    /// <param name="ranges">Evaluates the conditions on ranges, if there are any.</param>
    /// <returns>For each, in execution order, whether its conditions hold; null if nothing is nested.</returns>
    public static Queue<bool>? Of(ImmutableArray<Operation> branch, Overlay rows, RangeConditions? ranges)
    {
        Queue<bool>? decisions = null;
        Add(branch, rows, ranges, ref decisions);
        return decisions;
    }

    private static void Add(
        ImmutableArray<Operation> branch,
        Overlay rows,
        RangeConditions? ranges,
        ref Queue<bool>? decisions
    )
    {
        foreach (var operation in branch)
        {
            if (operation is Operation.Choose choose)
            {
                var succeeded = ConditionEvaluation.AreTrue(choose.If, rows, ranges);
                (decisions ??= []).Enqueue(succeeded);
                Add(succeeded ? choose.Then : choose.Else, rows, ranges, ref decisions);
            }
        }
    }
}
