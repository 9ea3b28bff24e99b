using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// What the conditions of nested transactions come to before the first operation is done: none of them sees what the transaction
/// writes itself.
/// </summary>
internal static class Decisions
{
    /// <summary>Decides those that the branch will reach.</summary>
    /// <returns>The decisions in the order in which the operations are done; null when nothing is nested.</returns>
    public static Queue<bool>? Of(ImmutableArray<Operation> branch, Overlay rows, RangeConditions? ranges)
    {
        Queue<bool>? decisions = null;
        Add(branch, rows, ranges, ref decisions);
        return decisions;
    }

    private static void Add(
        ImmutableArray<Operation> branch, Overlay rows, RangeConditions? ranges, ref Queue<bool>? decisions)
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
