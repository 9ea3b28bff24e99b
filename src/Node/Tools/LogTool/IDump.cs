namespace RaftCluster.Node.Tools.LogTool;

/// <summary>Prints what was found in a log (segments, entries and damage), one line for each finding.</summary>
internal interface IDump
{
    /// <summary>Prints a step.</summary>
    /// <param name="malformed">What is wrong with a command entry that can't be decoded; null when nothing is.</param>
    void Print(LogStep step, string? malformed);
}
