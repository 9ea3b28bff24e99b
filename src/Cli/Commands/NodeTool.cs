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
    /// <returns>The exit code.</returns>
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
            using var process = Process.Start(start)!;
            try
            {
                if (start.RedirectStandardOutput)
                {
                    var reading = Task.WhenAll(
                        process.StandardError.ReadToEndAsync(context.Cancellation),
                        process.StandardOutput.ReadToEndAsync(context.Cancellation)
                    );
                    // Show the progress line until both outputs have ended: standard error is first, and standard
                    // output second.
                    var output = await new ProgressLine(terminal).WhileAsync(
                        reading.WaitAsync(context.Cancellation),
                        progress!
                    );
                    await terminal.Error.WriteAsync(output[0]);
                    await terminal.Out.WriteAsync(output[1]);
                }

                await process.WaitForExitAsync(context.Cancellation);
            }
            catch (OperationCanceledException)
            {
                if (!OperatingSystem.IsWindows() && !process.HasExited)
                {
                    // On Ctrl-C, first ask it to stop, so that it can remove what it has restored so far.
                    Posix.Send(process.Id, Posix.SIGTERM);
                    process.WaitForExit(TimeSpan.FromSeconds(30));
                }

                process.Kill();
                throw;
            }

            return process.ExitCode;
        }
        catch (Exception failed) when (failed is Win32Exception or UpRejectedException)
        {
            return context.Fail(ExitCodes.Local, "node-program", failed.Message);
        }
    }
}
