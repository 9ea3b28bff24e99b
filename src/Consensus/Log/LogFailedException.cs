namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// The log or the vote store has failed for good. In a node this is never seen, because the process has ended. If a
/// custom handler for fatal errors returns, every later call throws this exception.
/// </summary>
public sealed class LogFailedException(int exitCode, string message) : Exception(message), IHasExitCode
{
    public int ExitCode { get; } = exitCode;
}
