using System.Diagnostics.CodeAnalysis;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node;

public static class ExitCode
{
    public const int Ok = 0;

    /// <summary>A bug: an unexpected exception.</summary>
    public const int Internal = 1;

    /// <summary>An option is missing or wrong.</summary>
    public const int Usage = 2;

    /// <summary>
    /// The data folder can't be used: unwritable, locked by another process, or of another node or cluster.
    /// </summary>
    public const int DataFolder = 3;

    /// <summary>An address can't be listened on.</summary>
    public const int Address = 4;

    /// <summary>The disk failed under the log or the store.</summary>
    public const int Disk = 5;

    public const int DiskFull = 6;

    /// <summary>What is on disk is damaged, or this replica differs from the others.</summary>
    public const int Corrupt = 7;

    public const int Removed = 9;

    /// <summary>The cluster does not let this node join.</summary>
    public const int JoinRejected = 10;

    /// <summary>The process reached the limit of open files. Its disk is healthy, and it can be restarted.</summary>
    public const int OpenFiles = 11;
}

/// <summary>An exception after which the process can't continue.</summary>
public interface IHasExitCode
{
    int ExitCode { get; }
}

/// <summary>Ends the process at once, when continuing could break a guarantee.</summary>
public static partial class FailStop
{
    private static readonly Lock _ending = new();

    /// <summary>The index of the log entry that this thread is applying; 0 for none.</summary>
    [field: ThreadStatic]
    internal static long ApplyingEntry { get; set; }

    /// <summary>Writes one line to standard error and exits, without unwinding, finalisers or a stack trace.</summary>
    /// <param name="message">What happened and where, in one line.</param>
    [DoesNotReturn]
    public static void Now(int code, string message)
    {
        // The first failure determines the exit code. Later ones block here until the process ends.
        _ending.Enter();
        var lines = LastLine(code, message);
        if (code == ExitCode.Internal && ApplyingEntry is > 0 and var entry)
        {
            // A node never skips an entry by itself: the failure may be its own, and the replicas would then differ.
            lines +=
                $"raftcluster-node: entry {entry}, the entry after {entry - 1}, can't be applied. If every node "
                + $"crashes at this entry, stop them all, and run 'raftctl recover --skip-entry {entry} --data "
                + "FOLDERS': see docs/operate/damage.md\n";
        }

        StandardError.Write(lines, isLast: true);
        StandardError.Flush();
        SelfRestart.RunIfDue(code);
        if (!OperatingSystem.IsWindows())
        {
            // Environment.Exit would run the host's shutdown, which may wait on the very disk that failed.
            ExitNow(code);
        }

        Environment.Exit(code);
        throw new System.Diagnostics.UnreachableException();
    }

    /// <summary>The line that says why a node exits, with the remedy for a failure of its files.</summary>
    internal static string LastLine(int code, string message)
    {
        var remedy = code switch
        {
            ExitCode.Disk => " Check that file and its disk, and start the node again",
            ExitCode.Corrupt when !SelfRestart.HealsAtNextStart =>
                " For a missing or corrupt file, put it back, or see docs/operate/damage.md",
            _ => "",
        };
        var period = remedy is "" || message is [.., '.' or '?'] ? "" : ".";
        return $"raftcluster-node: {PinnedDirectory.Describe(message)}{period}{remedy}\n";
    }

    /// <summary>
    /// From now on, a broken invariant ends the process where it is thrown, before any handler can catch it.
    /// </summary>
    public static void OnBrokenInvariants() =>
        AppDomain.CurrentDomain.FirstChanceException += static (_, thrown) =>
        {
            if (thrown.Exception is InvariantException broken)
            {
                Now(ExitCode.Internal, $"{broken.Message}\n{Environment.StackTrace}");
            }
        };

    [System.Runtime.InteropServices.LibraryImport("libc", EntryPoint = "_exit")]
    private static partial void ExitNow(int code);
}
