namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// The log or the vote store has failed for good. In a node this is never seen, because the process has ended. If a
/// custom handler for fatal errors returns, every later call throws this exception.
/// </summary>
/// <param name="exitCode">One of <see cref="ExitCode"/>.</param>
/// <param name="message">What happened and where.</param>
public sealed class LogFailedException(int exitCode, string message) : Exception(message), IHasExitCode
{
    /// <summary>The code with which the process should have ended.</summary>
    public int ExitCode { get; } = exitCode;
}
