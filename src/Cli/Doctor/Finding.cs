namespace RaftCluster.Cli;

/// <summary>
/// How bad a finding is; the worst one is the exit code of <c>raftctl doctor</c>, see
/// <see cref="Examination.ExitCode"/>.
/// </summary>
internal enum Severity
{
    Good,

    /// <summary>Worth knowing; nothing is to be done.</summary>
    Note,

    /// <summary>It works, but something should be done.</summary>
    Warning,

    /// <summary>Something does not work, or soon won't.</summary>
    Critical,
}

/// <summary>The result of one check.</summary>
/// <param name="Severity">How bad it is.</param>
/// <param name="Check">The check's short name.</param>
/// <param name="Node">The node concerned; null for the cluster.</param>
/// <param name="What">What was found.</param>
/// <param name="Do">The recommended action; null for none.</param>
internal sealed record Finding(Severity Severity, string Check, string? Node, string What, string? Do = null);

internal sealed record Examination(IReadOnlyList<Finding> Findings)
{
    internal Severity Worst => Findings.Count == 0 ? Severity.Good : Findings.Max(finding => finding.Severity);

    /// <summary>0 when nothing is to be done, 1 for a warning, 2 for something critical.</summary>
    internal int ExitCode =>
        Worst switch
        {
            Severity.Critical => 2,
            Severity.Warning => 1,
            _ => 0,
        };
}
