using System.Diagnostics.CodeAnalysis;
using RaftCluster.StateMachine;

namespace RaftCluster.Node;

/// <summary>The process's exit codes, for scripts and service managers.</summary>
public static class ExitCode
{
    /// <summary>A clean stop.</summary>
    public const int Ok = 0;

    /// <summary>Broken code: an exception nobody expected.</summary>
    public const int Internal = 1;

    /// <summary>An option is missing or wrong.</summary>
    public const int Usage = 2;

    /// <summary>The data folder can't be used: unwritable, locked by another process, or of another node or cluster.</summary>
    public const int DataFolder = 3;

    /// <summary>An address can't be listened on.</summary>
    public const int Address = 4;

    /// <summary>The disk failed under the log or the store.</summary>
    public const int Disk = 5;

    /// <summary>The disk is full.</summary>
    public const int DiskFull = 6;

    /// <summary>What is on disk is damaged, or this replica differs from the others.</summary>
    public const int Corrupt = 7;

    /// <summary>This machine's clock was too far from the other nodes' or from the history's: nodes of earlier versions ended so, later ones wait.</summary>
    public const int Clock = 8;

    /// <summary>This node was removed from the cluster: it has nothing more to do.</summary>
    public const int Removed = 9;

    /// <summary>The cluster does not let this node join.</summary>
    public const int JoinRefused = 10;

    /// <summary>The process may open no more files: its disk is well, and it can be started again.</summary>
    public const int OpenFiles = 11;
}

/// <summary>An exception after which the process can't go on.</summary>
public interface IHasExitCode
{
    /// <summary>The code with which the process ends.</summary>
    int ExitCode { get; }
}

/// <summary>Ends the process at once when going on could break a promise.</summary>
public static partial class FailStop
{
    private static readonly Lock _ending = new();
    private static IDisposable? _log;

    /// <summary>From now on this log writes out what it still holds before the process ends: those lines tell what led to it.</summary>
    /// <param name="log">Writes out its lines when it is disposed of, and takes a bounded time over it.</param>
    internal static void WriteOutFirst(IDisposable log) => Volatile.Write(ref _log, log);

    /// <summary>Writes one line to standard error and exits, without unwinding, finalisers or a stack trace.</summary>
    /// <param name="code">One of <see cref="ExitCode"/>.</param>
    /// <param name="message">What happened and where, in one line.</param>
    [DoesNotReturn]
    public static void Now(int code, string message)
    {
        // The first failure names the exit code. Those that follow from it wait here for the end.
        _ending.Enter();
        Interlocked.Exchange(ref _log, null)?.Dispose();
        Console.Error.WriteLine($"raftcluster-node: {message}");
        Console.Error.Flush();
        if (!OperatingSystem.IsWindows())
        {
            // Environment.Exit would run the host's shutdown, which may wait on the very disk that failed.
            ExitNow(code);
        }

        Environment.Exit(code);
        throw new System.Diagnostics.UnreachableException();
    }

    /// <summary>
    /// From now on a broken invariant ends the process wherever it is thrown, before any handler can go on from it.
    /// <see cref="Invariant.Tolerate"/> makes the exceptions.
    /// </summary>
    public static void OnBrokenInvariants() => AppDomain.CurrentDomain.FirstChanceException += static (_, thrown) =>
    {
        if (thrown.Exception is InvariantException broken && !Invariant.IsTolerated)
        {
            Now(ExitCode.Internal, $"{broken.Message}\n{Environment.StackTrace}");
        }
    };

    [System.Runtime.InteropServices.LibraryImport("libc", EntryPoint = "_exit")]
    private static partial void ExitNow(int code);
}
