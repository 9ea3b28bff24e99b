using System.Globalization;
using System.Runtime.InteropServices;

namespace RaftCluster.Node;

/// <summary>
/// Replaces the process by a new run of its command, after damage that the next start heals. A service manager can't
/// decide that: exit code 7 also stands for damage that needs a person. The process keeps its id, so this also works as
/// the first process of a container.
/// </summary>
internal static partial class SelfRestart
{
    private const string CountVariable = "RAFTCLUSTER_RESTARTS";

    // A disk that damages each new copy needs a person after all.
    private const int MaxInARow = 3;
    private static readonly TimeSpan _soundRun = TimeSpan.FromHours(1);

    private static readonly ManualResetEventSlim _due = new();
    private static volatile Thread? _thread;
    private static volatile bool _nextStartHeals;

    public static bool HealsAtNextStart => _nextStartHeals;

    /// <summary>Turns it on for this process, on Linux.</summary>
    /// <param name="stop">Cancelled when the node is told to stop, which rules a restart out.</param>
    public static void Enable(TimeProvider time, CancellationToken stop)
    {
        var started = time.GetTimestamp();

        // The new program inherits its caller's priority, and the thread that finds damage may have a low one.
        _thread = new Thread(() =>
        {
            _due.Wait(CancellationToken.None);
            _ = int.TryParse(Environment.GetEnvironmentVariable(CountVariable), out var count);
            count = time.GetElapsedTime(started) < _soundRun ? count + 1 : 1;
            if (OperatingSystem.IsLinux() && count <= MaxInARow && !stop.IsCancellationRequested)
            {
                Replace(count);
            }
        })
        {
            IsBackground = true,
            Name = "self restart",
        };
        _thread.Start();
    }

    /// <summary>Notes that the process is about to end because of damage that its next start heals.</summary>
    public static void NextStartHeals() => _nextStartHeals = true;

    /// <summary>Called last before the process exits. Returns only if the process does not restart.</summary>
    public static void RunIfDue(int exitCode)
    {
        if (exitCode == ExitCode.Corrupt && _nextStartHeals && _thread is { } thread)
        {
            _due.Set();
            thread.Join();
        }
    }

    private static void Replace(int count)
    {
        // The runtime's own list lacks the host's arguments, as in 'dotnet raftcluster-node.dll'.
        const string commandLine = "/proc/self/cmdline";
        if (File.Exists(commandLine) && Environment.ProcessPath is { } program)
        {
            Say("restarting after data corruption, because --restart-after-damage is set");
            _ = SetVariable(CountVariable, count.ToString(CultureInfo.InvariantCulture), overwrites: 1);
            _ = Execute(program, [.. File.ReadAllText(commandLine).Split('\0')[..^1], null]);
            Say($"{program}: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    private static void Say(string message)
    {
        StandardError.Write($"raftcluster-node: {message}\n", isLast: true);
        StandardError.Flush();
    }

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int SetVariable(string name, string value, int overwrites);

    [LibraryImport("libc", EntryPoint = "execv", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Execute(string program, string?[] arguments);
}
