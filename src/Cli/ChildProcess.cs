using System.Diagnostics;
using System.Text;

namespace RaftCluster.Cli;

/// <summary>Starts other programs in the same way on every platform.</summary>
internal static class ChildProcess
{
    private static readonly UTF8Encoding _utf8 = new(encoderShouldEmitUTF8Identifier: false);

    /// <summary>
    /// Describes a shell command. cmd.exe does not understand the escapes that .NET gives a list of arguments. With /s
    /// it removes the outer quotes, and leaves the rest as it is.
    /// </summary>
    internal static ProcessStartInfo InShell(string command) =>
        OperatingSystem.IsWindows() ? new("cmd.exe", $"/s /c \"{command}\"") : new("/bin/sh", ["-c", command]);

    /// <summary>Starts a program whose pipes carry UTF-8, and not the code page of a Windows console.</summary>
    internal static Process StartWithUtf8(ProcessStartInfo start)
    {
        start.StandardInputEncoding = start.RedirectStandardInput ? _utf8 : null;
        start.StandardOutputEncoding = start.RedirectStandardOutput ? _utf8 : null;
        start.StandardErrorEncoding = start.RedirectStandardError ? _utf8 : null;
        return Process.Start(start)!;
    }

    /// <summary>Kills a program and its descendants, and returns false if one of them may still run.</summary>
    internal static bool TryKillTree(Process process)
    {
        try
        {
            process.Kill(entireProcessTree: true);
            return true;
        }
        catch (Exception failed) when (failed is AggregateException or ArgumentOutOfRangeException)
        {
            // A process belongs to another user, or under Wine had no start time yet.
            return false;
        }
    }
}
