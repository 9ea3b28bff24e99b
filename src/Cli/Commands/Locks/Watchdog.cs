using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>
/// Stops a command that runs under a lock when raftctl is killed by a signal that it can't catch. A shell waits at a
/// pipe that only this process holds open. If the pipe closes without a last line, the shell runs raftctl again to stop
/// the command.
/// </summary>
internal sealed class Watchdog : IDisposable
{
    /// <summary>The first argument of that run. It is not a command for users.</summary>
    internal const string Word = "--stop-held-command";

    // The trap lets the shell outlive the signals that a terminal or a supervisor sends to the whole group. The shell
    // then reads two lines: the command's process id, and the line that disarms it. If the second is missing, it runs
    // its arguments, which start raftctl, followed by that id; -1 if it got none.
    private const string Script =
        "trap '' HUP INT QUIT TERM USR1 USR2 ALRM TSTP; exec >/dev/null 2>&1; "
        + "read id; read end || exec \"$@\" \"${id:--1}\"";

    private readonly Process _shell;

    private Watchdog(Process shell) => _shell = shell;

    /// <summary>Starts a watchdog. Call it before the command starts.</summary>
    /// <param name="terminal">Provides the command line that runs raftctl.</param>
    /// <param name="grace">How long the command may take to end.</param>
    /// <param name="mark">The marker in the environment of the command's processes.</param>
    /// <returns>Null where there is no shell.</returns>
    internal static Watchdog? Start(Terminal terminal, TimeSpan grace, string mark)
    {
        if (terminal.Program is not { } program || OperatingSystem.IsWindows())
        {
            return null;
        }

        try
        {
            var milliseconds = ((long)grace.TotalMilliseconds).ToString(CultureInfo.InvariantCulture);
            // The word after the script is the shell's own name ($0), and the rest are its arguments.
            string[] words = ["-c", Script, "raftctl-watchdog", .. program, Word, milliseconds, mark];
            var start = new ProcessStartInfo("/bin/sh", words) { RedirectStandardInput = true };
            return new Watchdog(Process.Start(start)!);
        }
        catch (Win32Exception)
        {
            return null;
        }
    }

    /// <summary>Stops the command of a raftctl that was killed.</summary>
    /// <param name="words">
    /// The arguments after <see cref="Word"/>: the grace period in ms, the marker, and the command's process id.
    /// </param>
    /// <param name="time">The clock.</param>
    internal static async Task<int> StopAsync(string[] words, TimeProvider time)
    {
        if (
            words is not [var graceText, var mark, var commandText]
            || !long.TryParse(graceText, CultureInfo.InvariantCulture, out var grace)
            || !int.TryParse(commandText, CultureInfo.InvariantCulture, out var command)
        )
        {
            return ExitCodes.Usage;
        }

        await new HeldProcesses(command, mark).StopAsync(TimeSpan.FromMilliseconds(grace), time);
        return ExitCodes.Ok;
    }

    /// <summary>Gives the watchdog the process id of the started command.</summary>
    internal void Watch(int command) => WriteLine(command.ToString(CultureInfo.InvariantCulture));

    /// <summary>
    /// Disarms the watchdog after the command has exited. Processes that it left running are not stopped.
    /// </summary>
    public void Dispose()
    {
        // Write two lines, because the shell still waits for the process id if the command could not be started.
        WriteLine("\n");
        _shell.Dispose();
    }

    private void WriteLine(string line)
    {
        try
        {
            _shell.StandardInput.WriteLine(line);
        }
        catch (IOException)
        {
            // The shell was killed. The command continues without a watchdog.
        }
    }
}
