namespace RaftCluster.Chaos.Checks.Registers;

/// <summary>The kind of an operation on a register.</summary>
internal enum StepKind
{
    /// <summary>The register holds <see cref="RegisterStep.Before"/>.</summary>
    Read,

    /// <summary>The register holds <see cref="RegisterStep.After"/> then.</summary>
    Write,

    /// <summary>
    /// The register held <see cref="RegisterStep.Before"/> and holds <see cref="RegisterStep.After"/> then.
    /// </summary>
    Swap,

    /// <summary>The register does not hold <see cref="RegisterStep.Before"/>.</summary>
    Differ,
}

/// <summary>
/// One operation on one register. Values are numbers; 0 means no row, which is every register's initial value.
/// </summary>
/// <param name="Kind">The kind of operation.</param>
/// <param name="Before">The value that it observes.</param>
/// <param name="After">The value that it writes.</param>
/// <param name="Begin">When it was sent.</param>
/// <param name="End">When it had taken effect; <see cref="long.MaxValue"/> if its outcome is unknown.</param>
internal readonly record struct RegisterStep(StepKind Kind, int Before, int After, long Begin, long End)
{
    /// <summary>Whether it may never happen.</summary>
    public bool IsOpen => End == long.MaxValue;

    /// <summary>Applies the step to a value.</summary>
    /// <param name="value">The value.</param>
    /// <param name="next">The resulting value.</param>
    /// <returns>Whether the step is possible with that value.</returns>
    public bool TryApply(int value, out int next)
    {
        (next, var can) = Kind switch
        {
            StepKind.Read => (value, value == Before),
            StepKind.Write => (After, true),
            StepKind.Swap => (After, value == Before),
            StepKind.Differ => (value, value != Before),
            _ => throw new System.Diagnostics.UnreachableException(),
        };
        return can;
    }

    /// <summary>Whether another does the same, so that it doesn't matter which of the two happens first.</summary>
    public bool DoesAs(in RegisterStep other) => (Kind, Before, After) == (other.Kind, other.Before, other.After);
}
