namespace RaftCluster.Chaos;

/// <summary>The exit codes of the harness.</summary>
internal static class Verdicts
{
    /// <summary>Everything ran without a violation. For a mutant: it was caught.</summary>
    public const int Ok = 0;

    /// <summary>A guarantee was violated. For a mutant: it was not caught.</summary>
    public const int Violated = 1;

    /// <summary>The command line is wrong.</summary>
    public const int Usage = 2;

    /// <summary>This machine can't do what the faults need; nothing was tried.</summary>
    public const int Skipped = 3;

    /// <summary>The harness could not judge: neither proven nor disproven.</summary>
    public const int Unknown = 4;

    /// <summary>The command of <c>test</c> failed, and no check found fault with the cluster.</summary>
    public const int CommandFailed = 5;

    /// <summary>Interrupted before the end.</summary>
    public const int Interrupted = 130;
}
