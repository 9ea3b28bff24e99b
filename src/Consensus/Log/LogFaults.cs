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
            : $"the Raft log failed: {thrown.GetType().Name}: {thrown.Message}";

    /// <summary>
    /// Calls <paramref name="fatal"/>, which ends the process with an exit code and a message. In tests it returns. The
    /// result is then the exception with which the log fails its callers.
    /// </summary>
    public static LogFailedException Stop(Action<int, string> fatal, Exception thrown)
    {
        var code = CodeOf(thrown);
        var message = MessageOf(thrown);
        fatal(code, message);
        return new LogFailedException(code, message);
    }
}
