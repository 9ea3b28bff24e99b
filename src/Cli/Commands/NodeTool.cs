using System.ComponentModel;
using System.Diagnostics;
using RaftCluster.Cli.Up;

namespace RaftCluster.Cli;

/// <summary>
/// Runs <c>raftcluster-node</c> for commands that read or write a node's files offline, because only it knows the
/// formats. Its output and exit code are forwarded.
/// </summary>
internal static class NodeTool
{
    /// <summary>Runs the program.</summary>
    /// <param name="context">The command.</param>
    /// <param name="words">The program's arguments.</param>
    /// <param name="progress">Returns the progress text for a terminal; null for quick work.</param>
    internal static async Task<int> RunAsync(
        CommandContext context,
        IEnumerable<string> words,
        Func<string>? progress = null
    )
    {
        try
        {
            var start = NodeProgram.Find().Start([.. words, .. (string[])(context.Json ? ["--json"] : [])]);
            var terminal = context.Terminal;

            // Hold the output back until the progress line is gone.
            start.RedirectStandardOutput = start.RedirectStandardError = progress is not null && terminal.IsInteractive;
            using var process = ChildProcess.StartWithUtf8(start);
            try
            {
                if (start.RedirectStandardOutput)
                {
                    await ShowProgressThenOutputAsync(context, process, progress!);
                }

                await process.WaitForExitAsync(context.Cancellation);
            }
            catch (OperationCanceledException)
            {
                Stop(process);
                throw;
            }

            return process.ExitCode;
        }
        catch (Exception failed) when (failed is Win32Exception or UpRejectedException)
        {
            return context.Fail(ExitCodes.Local, "node-program", failed.Message);
        }
    }

    /// <summary>Shows the progress line until the program's output has ended, and then prints that output.</summary>
    private static async Task ShowProgressThenOutputAsync(
        CommandContext context,
        Process process,
        Func<string> progress
    )
    {
        var errors = process.StandardError.ReadToEndAsync(context.Cancellation);
        var output = process.StandardOutput.ReadToEndAsync(context.Cancellation);
        var reading = Task.WhenAll(errors, output).WaitAsync(context.Cancellation);
        _ = await new ProgressLine(context.Terminal).WhileAsync(reading, progress);
        await context.Terminal.Error.WriteAsync(await errors);
        await context.Terminal.Out.WriteAsync(await output);
    }

    /// <summary>First asks the program to stop, so that it can remove what it has restored so far.</summary>
    private static void Stop(Process process)
    {
        if (!OperatingSystem.IsWindows() && !process.HasExited)
        {
            Posix.Send(process.Id, Posix.SIGTERM);
            process.WaitForExit(TimeSpan.FromSeconds(30));
        }

        process.Kill();
    }
}
