namespace RaftCluster.Chaos;

/// <summary>The harness can't continue, for a reason that is not a defect of the product.</summary>
/// <param name="message">The reason.</param>
internal sealed class HarnessException(string message) : Exception(message)
{
    /// <summary>Whether the command line is the cause.</summary>
    public bool IsUsage { get; init; }
}
