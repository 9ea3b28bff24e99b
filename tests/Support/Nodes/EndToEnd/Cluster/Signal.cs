using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftCluster.Tests.EndToEnd.Cluster;

/// <summary>Linux's signals, by their numbers there.</summary>
internal enum Signal
{
    Interrupt = 2,
    Kill = 9,
    User1 = 10,
    Terminate = 15,
    Continue = 18,
    Stop = 19,
}

internal static partial class Signals
{
    /// <summary>Sends a signal to one process. Where there is no such signal, it skips the test.</summary>
    public static void Send(int process, Signal signal)
    {
        if (signal == Signal.Kill && OperatingSystem.IsWindows())
        {
            using var victim = Process.GetProcessById(process);
            victim.Kill();
            return;
        }

        Needs.Unix("signals");
        var number = (signal, OperatingSystem.IsMacOS()) switch
        {
            (Signal.User1, true) => 30,
            (Signal.Continue, true) => 19,
            (Signal.Stop, true) => 17,
            _ => (int)signal,
        };
        if (Kill(process, number) != 0)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError(), $"kill -{signal} {process}");
        }
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Kill(int process, int signal);
}
