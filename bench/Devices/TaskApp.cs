using System.Diagnostics;

namespace RaftCluster.Bench.Devices;

/// <summary>Runs the sample task list as a process: a real app with a real replica, which syncs on command.</summary>
internal sealed class TaskApp(string file, string url) : IDisposable
{
    private readonly Process _process = Process.Start(
        new ProcessStartInfo("dotnet", [Program(), file, url, "--offline"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        }
    )!;

    /// <summary>The processor time that the app has used.</summary>
    public TimeSpan ProcessorTime
    {
        get
        {
            _process.Refresh();
            return _process.TotalProcessorTime;
        }
    }

    /// <summary>Runs a command.</summary>
    /// <returns>How long it took, and how many lines it printed.</returns>
    public async Task<(TimeSpan Time, int Lines)> RunAsync(string command, CancellationToken stop)
    {
        var begun = Stopwatch.GetTimestamp();
        await _process.StandardInput.WriteLineAsync(command.AsMemory(), stop);
        var lines = await ReadOutputAsync(command, stop);
        return (Stopwatch.GetElapsedTime(begun), lines);
    }

    /// <summary>Runs many commands, without waiting for each before it sends the next.</summary>
    public async Task RunAllAsync(IEnumerable<string> commands, CancellationToken stop)
    {
        // A batch and its output fit into the pipes.
        foreach (var batch in commands.Chunk(200))
        {
            await _process.StandardInput.WriteLineAsync(string.Join('\n', batch).AsMemory(), stop);
            foreach (var command in batch)
            {
                _ = await ReadOutputAsync(command, stop);
            }
        }
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private static string Program()
    {
        var built = new DirectoryInfo(AppContext.BaseDirectory);
        var program = Path.GetFullPath(
            Path.Combine(
                built.FullName,
                "../../../../samples/tasks/bin",
                built.Parent!.Name,
                built.Name,
                "RaftCluster.Samples.Tasks.dll"
            )
        );
        return File.Exists(program) ? program : throw new FileNotFoundException($"{program} is not built");
    }

    private async Task<int> ReadOutputAsync(string command, CancellationToken stop)
    {
        var lines = 0;
        while (await _process.StandardOutput.ReadLineAsync(stop) is var line and not "ok")
        {
            lines +=
                line?.StartsWith("failed", StringComparison.Ordinal) == false
                    ? 1
                    : throw new IOException($"the task list did not do '{command}': {line}");
        }

        return lines;
    }
}
