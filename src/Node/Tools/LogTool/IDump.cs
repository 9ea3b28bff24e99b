namespace RaftCluster.Node.Tools.LogTool;

/// <summary>Prints the steps of a log, one line each.</summary>
internal interface IDump
{
    /// <summary>Prints a step.</summary>
    /// <param name="step">The step.</param>
    /// <param name="malformed">What is wrong with a command entry that can't be decoded; null when nothing is.</param>
    void Print(LogStep step, string? malformed);
}
