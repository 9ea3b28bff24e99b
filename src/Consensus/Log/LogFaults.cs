using RaftCluster.Node.Consensus.Log.Disk;

namespace RaftCluster.Node.Consensus.Log;

/// <summary>Maps an exception of the log to an exit code and a message.</summary>
internal static class LogFaults
{
    public static int CodeOf(Exception thrown) =>
        thrown switch
        {
            DiskException { IsFull: true } => ExitCode.DiskFull,
            DiskException { IsOutOfFileHandles: true } => ExitCode.OpenFiles,
            DiskException => ExitCode.Disk,
            NewerFormatException => ExitCode.DataFolder,
            LogDamageException => ExitCode.Corrupt,
            _ => ExitCode.Internal,
        };

    public static string MessageOf(Exception thrown) =>
        thrown is DiskException or LogDamageException
            ? thrown.Message
            : $"the log broke: {thrown.GetType().Name}: {thrown.Message}";

    /// <summary>
    /// Calls the handler that ends the process. If the handler returns, as in tests, the result is the exception for
    /// callers.
    /// </summary>
    public static LogFailedException Stop(Action<int, string> fatal, Exception thrown)
    {
        var code = CodeOf(thrown);
        var message = MessageOf(thrown);
        fatal(code, message);
        return new LogFailedException(code, message);
    }
}
