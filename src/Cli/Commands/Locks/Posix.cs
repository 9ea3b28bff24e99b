using System.Runtime.InteropServices;

namespace RaftCluster.Cli;

/// <summary>
/// POSIX calls that .NET lacks: signalling other processes, and checking the terminal's foreground group.
/// </summary>
internal static partial class Posix
{
    internal const int SIGTERM = 15;

    internal const int SIGKILL = 9;

    private const int O_RDONLY = 0;
    private const int O_NOCTTY = 0x100;

    /// <summary>
    /// The signals that programs give their own meaning: SIGQUIT, SIGUSR1, SIGUSR2 and SIGALRM. .NET has no names for
    /// the last three, so they are given by their numbers, which differ between macOS and Linux.
    /// </summary>
    internal static PosixSignal[] SignalsOfPrograms { get; } =
        OperatingSystem.IsWindows() ? []
        : OperatingSystem.IsMacOS() ? [PosixSignal.SIGQUIT, (PosixSignal)30, (PosixSignal)31, (PosixSignal)14]
        : [PosixSignal.SIGQUIT, (PosixSignal)10, (PosixSignal)12, (PosixSignal)14];

    /// <summary>
    /// The operating system's number of a signal. .NET's named signals have negative values of their own, and a
    /// positive value already is that number.
    /// </summary>
    internal static int NumberOf(PosixSignal signal) =>
        signal switch
        {
            PosixSignal.SIGHUP => 1,
            PosixSignal.SIGINT => 2,
            PosixSignal.SIGQUIT => 3,
            PosixSignal.SIGTERM => SIGTERM,
            > 0 => (int)signal,
            _ => throw new ArgumentOutOfRangeException(nameof(signal), signal, null),
        };

    /// <summary>
    /// Whether a script or another program has started this process. A shell gives each command that is typed at its
    /// prompt a process group of its own.
    /// </summary>
    internal static bool IsInScript() => !OperatingSystem.IsWindows() && OwnGroup() != Environment.ProcessId;

    /// <summary>Sends a signal, ignoring a process that no longer exists.</summary>
    internal static void Send(int process, int signal) => _ = Kill(process, signal);

    /// <summary>Whether there is a process of this id. Signal 0 only checks that, and sends nothing.</summary>
    internal static bool Exists(int process) => Kill(process, signal: 0) == 0;

    /// <summary>
    /// Whether this process is in a terminal's foreground. Ctrl-C then reaches its children directly, and forwarding it
    /// would deliver it twice.
    /// </summary>
    internal static bool IsForeground()
    {
        var terminal = Open("/dev/tty", O_RDONLY | O_NOCTTY);
        if (terminal < 0)
        {
            return false;
        }

        var foreground = ForegroundGroup(terminal) == OwnGroup();
        _ = Close(terminal);
        return foreground;
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Kill(int process, int signal);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "close")]
    private static partial int Close(int file);

    [LibraryImport("libc", EntryPoint = "tcgetpgrp")]
    private static partial int ForegroundGroup(int file);

    [LibraryImport("libc", EntryPoint = "getpgrp")]
    private static partial int OwnGroup();
}
