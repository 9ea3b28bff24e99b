using System.Diagnostics;
using System.Text;

namespace RaftCluster.Cli;

/// <summary>
/// The processes of a command that runs under a lock, including everything it started, because killing a shell does not
/// kill its children. They are found by parentage or, if their parent is gone, by a marker in their environment.
/// </summary>
/// <param name="command">The command's process id.</param>
/// <param name="mark">The value of <see cref="Variable"/> in its processes, and in no others.</param>
internal sealed class HeldProcesses(int command, string mark)
{
    /// <summary>
    /// The environment variable that marks the processes. A fence would not be unique, because other clusters issue the
    /// same ones.
    /// </summary>
    internal const string Variable = "RAFT_HOLD";

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(20);

    // The marker as /proc/PID/environ has it, where a zero byte ends each variable.
    private readonly byte[] _mark = Encoding.UTF8.GetBytes($"{Variable}={mark}\0");
    private readonly HashSet<Entry> _signalled = [];

    /// <summary>A process. Its start time distinguishes it from a later one with the same id.</summary>
    private readonly record struct Entry(int Id, long Started);

    /// <summary>
    /// Sends a signal to the command and all its descendants, parents first, so that a shell does not run its next line
    /// when its child dies.
    /// </summary>
    internal void Signal(int signal)
    {
        var signalled = new HashSet<Entry>();
        // Repeat, to catch processes that were started while the others were being signalled.
        for (var added = true; added; )
        {
            added = false;
            foreach (var entry in Find().Where(signalled.Add))
            {
                Posix.Send(entry.Id, signal);
                added = true;
            }
        }

        _signalled.UnionWith(signalled);
    }

    internal void SignalCommand(int signal) => Posix.Send(command, signal);

    /// <summary>Waits for the signalled processes to exit, and kills those that outlast the grace period.</summary>
    internal async Task WaitOrKillAsync(TimeSpan grace, TimeProvider time)
    {
        using var cancelTimer = new CancellationTokenSource();
        var ended = Task.Delay(grace, time, cancelTimer.Token);
        while (_signalled.Any(IsAlive) && !ended.IsCompleted)
        {
            _ = await Task.WhenAny(ended, Task.Delay(_pollInterval, CancellationToken.None));
        }

        await cancelTimer.CancelAsync();
        if (_signalled.Any(IsAlive))
        {
            Signal(Posix.SIGKILL);
        }
    }

    /// <summary>Stops all the processes with SIGTERM, and with SIGKILL after the grace period.</summary>
    internal Task StopAsync(TimeSpan grace, TimeProvider time)
    {
        Signal(Posix.SIGTERM);
        return WaitOrKillAsync(grace, time);
    }

    /// <summary>Whether a process is running. A zombie is not.</summary>
    internal static bool IsRunning(int process) =>
        OperatingSystem.IsLinux() ? Read(process) is not null : Posix.Exists(process);

    private static bool IsAlive(Entry entry) =>
        OperatingSystem.IsLinux() ? Read(entry.Id) is { } found && found.Entry == entry : Posix.Exists(entry.Id);

    /// <summary>
    /// The command and its descendants, parents first, followed by the other processes that have the marker.
    /// </summary>
    private List<Entry> Find()
    {
        var others = All();
        var found = others.Where(info => info.Entry.Id == command).ToList();
        for (var at = 0; at < found.Count; at++)
        {
            found.AddRange(others.Where(info => info.Parent == found[at].Entry.Id));
        }

        return
        [
            .. found.Select(info => info.Entry),
            .. others.Except(found).Where(info => IsMarked(info.Entry.Id)).Select(info => info.Entry),
        ];
    }

    /// <summary>All processes but this one.</summary>
    private static List<ProcessInfo> All()
    {
        if (!OperatingSystem.IsLinux())
        {
            return ListWithPs();
        }

        return
        [
            .. Directory
                .EnumerateDirectories("/proc")
                .Select(folder =>
                    int.TryParse(Path.GetFileName(folder), out var id) && id != Environment.ProcessId ? Read(id) : null
                )
                .OfType<ProcessInfo>(),
        ];
    }

    /// <summary>Lists the processes with ps, on systems without /proc.</summary>
    private static List<ProcessInfo> ListWithPs()
    {
        using var list = Process.Start(
            new ProcessStartInfo("ps", ["-A", "-o", "pid=,ppid="]) { RedirectStandardOutput = true }
        )!;
        return
        [
            .. list
                .StandardOutput.ReadToEnd()
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
                .Select(fields => new ProcessInfo(
                    new Entry((int)Number(fields[0]), Started: 0),
                    Parent: (int)Number(fields[1])
                ))
                .Where(info => info.Entry.Id != list.Id && info.Entry.Id != Environment.ProcessId),
        ];
    }

    private bool IsMarked(int process)
    {
        try
        {
            if (!OperatingSystem.IsLinux())
            {
                return false;
            }

            var environment = File.ReadAllBytes($"/proc/{process}/environ");
            return environment.AsSpan().IndexOf(_mark) >= 0;
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private readonly record struct ProcessInfo(Entry Entry, int Parent);

    /// <summary>A process as /proc shows it; null when it has ended.</summary>
    private static ProcessInfo? Read(int process)
    {
        try
        {
            var text = File.ReadAllText($"/proc/{process}/stat");
            // The process's name, in parentheses, may contain spaces and parentheses, so split only what follows it.
            // Field 0 is then the state (Z for a zombie, X for dead), 1 the parent's id, and 19 the start time.
            var fields = text[(text.LastIndexOf(')') + 2)..].Split(' ');
            return fields[0] is "Z" or "X"
                ? null
                : new ProcessInfo(new Entry(process, Number(fields[19])), (int)Number(fields[1]));
        }
        catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static long Number(string field) => long.Parse(field, System.Globalization.CultureInfo.InvariantCulture);
}
