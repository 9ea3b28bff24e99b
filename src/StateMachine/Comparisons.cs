namespace RaftCluster.StateMachine;

public static class Comparisons
{
    /// <summary>
    /// Whether it is <c>in</c>, <c>prefix</c> or <c>contains</c>. These apply only to columns, and storing one needs
    /// <see cref="EntryFormats.ColumnOperators"/>.
    /// </summary>
    public static bool IsColumnOnly(this Comparison comparison) =>
        comparison is Comparison.In or Comparison.Prefix or Comparison.Contains;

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
