using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftCluster.Chaos.Cluster;

/// <summary>
/// A server process whose output is read line by line. It may be started again after it has exited, and disposing kills
/// it. The tests and the benchmark start their nodes through this class too.
/// </summary>
internal abstract partial class LaunchedProcess : IAsyncDisposable
{
    // Other threads may still be using the object of an earlier start, so all are disposed of at the end.
    private readonly List<Process> _all = [];
    private volatile Process? _current;

    /// <summary>0 before the first start.</summary>
    public int ProcessId { get; private set; }

    /// <summary>Whether it runs, perhaps paused.</summary>
    public bool IsUp => _current is { HasExited: false };

    /// <summary>Null unless it has exited.</summary>
    public int? ExitCode => _current is { HasExited: true } ended ? ended.ExitCode : null;

    /// <summary>Sends SIGKILL and doesn't wait.</summary>
    public void Kill(bool entireProcessTree = false) => _current?.Kill(entireProcessTree);

    /// <summary>Sends a signal by its number, and returns whether the process was there to get it.</summary>
    public bool TrySignal(int signal) => IsUp && SendSignal(ProcessId, signal) == 0;

    /// <summary>Waits until it has exited, and all its output is read.</summary>
    /// <returns>Its exit code.</returns>
    public async Task<int> WaitForExitAsync(CancellationToken stop)
    {
        var process = _current ?? throw new InvalidOperationException("the process was never started");
        await process.WaitForExitAsync(stop);
        return process.ExitCode;
    }

    public virtual async ValueTask DisposeAsync()
    {
        Kill();
        await (_current?.WaitForExitAsync() ?? Task.CompletedTask);
        _current = null;
        _all.ForEach(process => process.Dispose());
    }

    /// <summary>
    /// Keeps a node or raftctl from inheriting the caller's <c>RAFT_</c> variables. It would take some as its options,
    /// and a node refuses to start with those that it does not know, such as the settings of the tests.
    /// </summary>
    public static void RemoveInheritedOptions(ProcessStartInfo start)
    {
        var inherited = start.Environment.Keys.Where(name => name.StartsWith("RAFT_", StringComparison.Ordinal));
        inherited.ToList().ForEach(name => start.Environment.Remove(name));
    }

    /// <summary>Adds variables, and keeps a node from inheriting any options from the caller's environment.</summary>
    protected static void SetNodeEnvironment(ProcessStartInfo start, IReadOnlyDictionary<string, string> variables)
    {
        RemoveInheritedOptions(start);
        foreach (var (name, value) in variables)
        {
            start.Environment[name] = value;
        }
    }

    /// <summary>Starts the process. The readers of its output get null at the end.</summary>
    protected void Launch(ProcessStartInfo start, Action<string?> output, Action<string?> error, Action? exited = null)
    {
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        var process = new Process { StartInfo = start, EnableRaisingEvents = exited is not null };
        process.Exited += (_, _) => exited?.Invoke();
        process.OutputDataReceived += (_, line) => output(line.Data);
        process.ErrorDataReceived += (_, line) => error(line.Data);
        process.Start();
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        _all.Add(process);
        (ProcessId, _current) = (process.Id, process);
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int SendSignal(int process, int signal);
}
