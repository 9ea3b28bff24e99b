using System.Diagnostics;
using RaftCluster.Client;

namespace RaftCluster.Cli;

internal static class Shell
{
    /// <summary>Fills in <c>{node}</c> and <c>{host}</c>, and sends the command's output to standard error.</summary>
    /// <returns>Null if it has succeeded. Otherwise its exit code and last line, as the end of a sentence.</returns>
    internal static async Task<string?> RunAsync(CommandContext context, string command, ListedMember member)
    {
        command = command
            .Replace("{node}", member.Id, StringComparison.Ordinal)
            .Replace("{host}", member.Url!.Host, StringComparison.Ordinal);
        var start = ChildProcess.InShell(command);
        context.PassContextTo(start);
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        using var process = Process.Start(start)!;
        var lastLines = await Task.WhenAll(
            RelayAsync(context, process.StandardError),
            RelayAsync(context, process.StandardOutput)
        );
        await process.WaitForExitAsync(context.Cancellation);
        var lastLine = Array.Find(lastLines, line => line.Length > 0);
        return process.ExitCode == 0
            ? null
            : $"ended with exit code {process.ExitCode}{(lastLine is null ? "" : $": {lastLine}")}";
    }

    private static async Task<string> RelayAsync(CommandContext context, StreamReader from)
    {
        var last = "";
        while (await from.ReadLineAsync(context.Cancellation) is { } line)
        {
            await context.Terminal.Error.WriteLineAsync(line);
            last = line.Trim();
        }

        return last;
    }
}
