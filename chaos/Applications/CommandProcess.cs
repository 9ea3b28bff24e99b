using System.Diagnostics;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;

namespace RaftCluster.Chaos.Applications;

/// <summary>Runs the user's command, copies its output to a file, and ends the processes that it leaves.</summary>
internal static class CommandProcess
{
    /// <summary>The command's output in a run's folder.</summary>
    public const string OutputName = "command.out";

    /// <summary>The command's descendants inherit this variable, which identifies even orphans.</summary>
    private const string RunVariable = "RAFTCLUSTER_CHAOS_RUN";

    private static readonly TimeSpan _grace = TimeSpan.FromSeconds(5);

    /// <summary>Runs it to its end.</summary>
    /// <param name="words">The program and its arguments.</param>
    /// <param name="variables">Changes to this process's environment; null removes a variable.</param>
    /// <param name="folder">The run's folder.</param>
    /// <param name="stop">Kills it.</param>
    /// <returns>Its exit code; null if it was killed.</returns>
    public static async Task<int?> RunAsync(
        IReadOnlyList<string> words,
        IReadOnlyDictionary<string, string?> variables,
        string folder,
        CancellationToken stop
    )
    {
        // env finds a program as a shell does. .NET would look beside the harness and in the current folder first.
        var start = new ProcessStartInfo("/usr/bin/env", ["--", .. words])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        var run = start.Environment[RunVariable] = Guid.NewGuid().ToString();
        foreach (var (name, value) in variables)
        {
            start.Environment[name] = value;
        }

        await using var file = Stream.Synchronized(File.Create(Path.Combine(folder, OutputName), bufferSize: 0));
        using var process = Process.Start(start)!;
        using var drained = new CancellationTokenSource();
        var copying = Task.WhenAll(
            CopyAsync(process.StandardOutput, Console.OpenStandardOutput(), file, drained.Token),
            CopyAsync(process.StandardError, Console.OpenStandardError(), file, drained.Token)
        );
        await process.WaitForExitAsync(stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        int? code = process.HasExited ? process.ExitCode : null;

        DescendantsOf(run).ForEach(id => _ = LinuxCalls.Kill(id, LinuxCalls.Terminate));
        await Until.IsAsync(_grace, () => Task.FromResult(DescendantsOf(run).Count == 0));
        process.Kill(entireProcessTree: true);
        DescendantsOf(run).ForEach(id => _ = LinuxCalls.Kill(id, LinuxCalls.ForceKill));

        // An orphan that has cleared its environment can keep the pipes open for ever.
        drained.CancelAfter(_grace);
        await copying.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return code;
    }

    private static async Task CopyAsync(StreamReader from, Stream terminal, Stream file, CancellationToken stop)
    {
        var buffer = new byte[16 << 10];
        while (await from.BaseStream.ReadAsync(buffer, stop) is > 0 and var length)
        {
            file.Write(buffer, 0, length);
            terminal.Write(buffer, 0, length);
        }
    }

    private static List<int> DescendantsOf(string run)
    {
        var found = new List<int>();
        foreach (var entry in Directory.EnumerateDirectories("/proc"))
        {
            try
            {
                if (
                    int.TryParse(Path.GetFileName(entry), out var id)
                    && File.ReadAllText($"{entry}/environ").Split('\0').Contains($"{RunVariable}={run}")
                )
                {
                    found.Add(id);
                }
            }
            catch (Exception unread) when (unread is IOException or UnauthorizedAccessException)
            {
                // The process has ended, or belongs to another user.
            }
        }

        return found;
    }
}
