namespace RaftCluster.StateMachine;

public static class Comparisons
{
    /// <summary>Whether the result of comparing two values satisfies the comparison.</summary>
    /// <param name="order">
    /// Negative if the actual value is less than the operand, 0 if they are equal, otherwise positive.
    /// </param>
    public static bool Holds(int order, Comparison comparison) =>
        comparison switch
        {
            Comparison.Equal => order == 0,
            Comparison.NotEqual => order != 0,
            Comparison.Less => order < 0,
            Comparison.LessOrEqual => order <= 0,
            Comparison.Greater => order > 0,
            Comparison.GreaterOrEqual => order >= 0,
            _ => throw Expect.Unhandled(comparison),
        };
}
