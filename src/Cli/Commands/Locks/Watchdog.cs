using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>
/// Stops a command that runs under a lock when raftctl can't, because it is killed or paused. A shell waits at a pipe
/// that only this process holds open, and a line on it disarms the shell. If the pipe closes or the lock's deadline
/// comes first, the shell runs raftctl again to stop the command. Each renewal replaces the shell.
/// </summary>
/// <param name="terminal">Provides the command line that runs raftctl.</param>
/// <param name="grace">How long the command may take to exit after the deadline.</param>
/// <param name="graceOfOrphan">The same after raftctl is killed.</param>
/// <param name="mark">The marker in the environment of the command's processes.</param>
internal sealed class Watchdog(Terminal terminal, TimeSpan grace, TimeSpan graceOfOrphan, string mark)
    : IAsyncDisposable
{
    /// <summary>The first argument of that run. It is not a command for users.</summary>
    internal const string Word = "--stop-held-command";

    // The trap lets the shell outlive the signals that a terminal or a supervisor sends to the whole group. POSIX's
    // read has no timeout, so a timer and a reader race, and the first ends the other.
    private const string Script =
        "trap '' HUP INT QUIT TERM USR1 USR2 ALRM TSTP TTIN TTOU; exec 2>/dev/null 3<&0; "
        + "PATH=$PATH:/bin:/usr/bin; sleep \"$1\" & timer=$!; shift; "
        + "(read end <&3; code=$?; kill -9 $timer; exit $code) & reader=$!; "
        + "wait $timer && kill -9 $reader; wait $reader || exec \"$@\"";

    /// <summary>The time for that run to start, so that it is ready at the deadline.</summary>
    private static readonly TimeSpan _startupTime = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan _precision = TimeSpan.FromMilliseconds(10);

    private Process? _shell;
    private TimeSpan _deadline;

    /// <summary>The command's process id. Until it is known, only the marker finds the command.</summary>
    internal int Command { get; set; } = -1;

    /// <summary>Whether a shell is known to have stopped the command.</summary>
    internal bool HasFired { get; private set; }

    /// <summary>The monotonic clock, which all processes of a machine share.</summary>
    private static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    /// <summary>Stops the command, unless its raftctl disarms this run in time.</summary>
    /// <param name="words">
    /// The arguments after <see cref="Word"/>: an orphan's grace period in ms, the marker, the command's process id,
    /// the deadline, and the grace period after it.
    /// </param>
    /// <param name="time">The clock.</param>
    internal static async Task<int> StopAsync(string[] words, TimeProvider time)
    {
        if (
            words is not [var graceText, var mark, var commandText, var deadlineText, var lateGraceText]
            || ParseTime(graceText) is not { } grace
            || !int.TryParse(commandText, CultureInfo.InvariantCulture, out var command)
            || ParseTime(deadlineText) is not { } deadline
            || ParseTime(lateGraceText) is not { } graceAfterDeadline
        )
        {
            return ExitCodes.Usage;
        }

        await using var pipe = Console.OpenStandardInput();
        if (!HasInputBefore(deadline))
        {
            grace = graceAfterDeadline;
            _ = Descriptors.TryWrite(Descriptors.Output, "fired\n"u8);
        }
        else if (pipe.ReadByte() >= 0)
        {
            return ExitCodes.Ok;
        }

        await new HeldProcesses(command, mark).StopAsync(grace, time);
        return ExitCodes.Ok;
    }

    /// <summary>
    /// Sets the deadline. Call it before the command starts. It does nothing where there is no shell.
    /// </summary>
    internal async Task ArmAsync(Func<TimeSpan> timeLeft)
    {
        if (terminal.Program is not { } program || OperatingSystem.IsWindows())
        {
            return;
        }

        // The clock is read first, so that a pause in between can only make the deadline early.
        var (now, left) = (Now, timeLeft());
        _deadline = now + left;
        var seconds = Math.Max((left - _startupTime).TotalSeconds, left.TotalSeconds / 2);
        // The word after the script is the shell's own name ($0), and the rest are its arguments.
        string[] words =
        [
            "-c",
            Script,
            "raftctl-watchdog",
            seconds.ToString("0.###", CultureInfo.InvariantCulture),
            .. program,
            Word,
            FormatTime(graceOfOrphan),
            mark,
            Command.ToString(CultureInfo.InvariantCulture),
            FormatTime(_deadline),
            FormatTime(grace),
        ];
        var previous = _shell;
        try
        {
            _shell = Process.Start(
                new ProcessStartInfo("/bin/sh", words) { RedirectStandardInput = true, RedirectStandardOutput = true }
            );
        }
        catch (Win32Exception)
        {
            // The command continues without a watchdog until the next renewal.
            _shell = null;
        }

        await DisarmAsync(previous);
    }

    /// <summary>Moves the deadline with each renewal of the lock, until a task completes.</summary>
    internal async Task FollowAsync(Func<TimeSpan> timeLeft, Task end)
    {
        while (!end.IsCompleted && !HasFired)
        {
            if (timeLeft() > TimeSpan.Zero && Now + timeLeft() > _deadline + _precision)
            {
                await ArmAsync(timeLeft);
            }

            // A late renewal must be seen before the deadline, so the checks get more frequent towards it.
            var seconds = Math.Clamp(timeLeft().TotalSeconds / 20, _precision.TotalSeconds, 1);
            await end.WaitAsync(TimeSpan.FromSeconds(seconds)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Disarms the watchdog after the command has exited. Processes that it left running are not stopped.
    /// </summary>
    public async ValueTask DisposeAsync() => await DisarmAsync(Interlocked.Exchange(ref _shell, null));

    /// <summary>Disarms a shell. If that is too late, it waits until the shell has stopped the command.</summary>
    private async Task DisarmAsync(Process? armed)
    {
        using var shell = armed;
        if (shell is null)
        {
            return;
        }

        using var output = shell.StandardOutput.BaseStream;
        try
        {
            // Two lines, because the reader can take one just before the timer kills it.
            using var pipe = shell.StandardInput.BaseStream;
            await pipe.WriteAsync("\n\n"u8.ToArray());
        }
        catch (IOException)
        {
            // The shell has fired, or was killed.
        }

        // A shell that is slow or paused finds the lines before it fires, so it need not delay this process.
        using var timeout = new CancellationTokenSource();
        var reading = output.ReadAsync(new byte[1], timeout.Token).AsTask();
        timeout.CancelAfter(_startupTime / 4);
        await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (reading.IsCompletedSuccessfully && await reading > 0)
        {
            HasFired = true;
            await shell.WaitForExitAsync(CancellationToken.None);
        }
    }

    private static bool HasInputBefore(TimeSpan deadline)
    {
        while (!Descriptors.WaitForInput(Descriptors.Input, deadline - Now))
        {
            if (Now >= deadline)
            {
                return false;
            }
        }

        return true;
    }

    private static string FormatTime(TimeSpan time) =>
        ((long)time.TotalMilliseconds).ToString(CultureInfo.InvariantCulture);

    private static TimeSpan? ParseTime(string text) =>
        long.TryParse(text, CultureInfo.InvariantCulture, out var milliseconds)
            ? TimeSpan.FromMilliseconds(milliseconds)
            : null;
}
