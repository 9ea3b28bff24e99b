using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Runs a command while a lock is held. It forwards signals, and stops the command if the lock is lost.
/// </summary>
internal static class HeldRun
{
    /// <summary>Runs the command, and then releases the lock.</summary>
    /// <returns>Its exit code; <see cref="ExitCodes.LockLost"/> when it ran without the lock.</returns>
    internal static async Task<int> RunAsync(CommandContext context, Hold hold, HoldOptionsOf options)
    {
        var command = options.Command(context.Parsed);
        int? exitCode;
        try
        {
            exitCode = await RunWhileHeldAsync(context, hold, options);
        }
        catch (OperationCanceledException)
        {
            _ = await ReleaseAsync(context, hold);
            throw;
        }
        catch (Win32Exception failed)
        {
            _ = await ReleaseAsync(context, hold);
            return context.Fail(
                ExitCodes.CommandNotStarted,
                "command-not-started",
                $"'{command[0]}' can't be started: {failed.Message}"
            );
        }

        var heldToTheEnd = await ReleaseAsync(context, hold);
        if (exitCode is { } code && heldToTheEnd)
        {
            return code;
        }

        return context.Fail(
            ExitCodes.LockLost,
            "lock-lost",
            exitCode is null
                ? $"the {hold.What} '{hold.Fence.Lock}' was lost: the command was stopped"
                : string.Create(
                    CultureInfo.InvariantCulture,
                    $"the {hold.What} '{hold.Fence.Lock}' was lost before the command ended, with exit code {exitCode}"
                )
        );
    }

    /// <summary>Runs the command and returns its exit code; null if it was stopped because the lock was lost.</summary>
    private static async Task<int?> RunWhileHeldAsync(CommandContext context, Hold hold, HoldOptionsOf options)
    {
        using var signals = new SignalForwarder(context.Terminal.Signals);
        context.Cancellation.ThrowIfCancellationRequested();
        var grace = options.Grace(context.Parsed);
        var mark = Guid.NewGuid().ToString("N");
        using var watchdog = Watchdog.Start(context.Terminal, options.GraceOfOrphan(context.Parsed), mark);
        using var process = Process.Start(Start(context, hold, mark, options.Command(context.Parsed)))!;
        watchdog?.Watch(process.Id);
        // Always wait for the command to exit. Signals are forwarded, and the command decides what they mean.
        var exited = process.WaitForExitAsync(CancellationToken.None);
        var processes = new HeldProcesses(process.Id, mark);
        signals.ForwardTo(processes, exited);
        await ReportAsync(
            context,
            new HoldLine("running", hold.Fence.Lock, hold.Fence.ToString(), hold.Owner, hold.Lease, process.Id)
        );
        var lost = Task.Delay(Timeout.InfiniteTimeSpan, hold.Lost);
        if (await Task.WhenAny(exited, lost) == exited)
        {
            await StopChildrenAsync(process, processes, signals.Last, grace, context.Terminal.Time);
            return process.ExitCode;
        }

        await ReportAsync(
            context,
            new HoldLine("lost", hold.Fence.Lock, hold.Fence.ToString(), hold.Owner, hold.Lease, process.Id)
        );
        await StopAsync(process, processes, exited, grace, context.Terminal.Time);
        return null;
    }

    /// <summary>
    /// Stops the children of a command that a signal killed, so that they don't run alongside the next holder's. A
    /// command that exits normally may leave processes running on purpose.
    /// </summary>
    private static async Task StopChildrenAsync(
        Process process,
        HeldProcesses processes,
        int signal,
        TimeSpan grace,
        TimeProvider time
    )
    {
        if (signal != 0 && process.ExitCode == 128 + signal)
        {
            processes.Signal(Posix.SIGTERM);
        }

        if (signal != 0)
        {
            await processes.WaitOrKillAsync(grace, time);
        }
    }

    private static async Task StopAsync(
        Process process,
        HeldProcesses processes,
        Task exited,
        TimeSpan grace,
        TimeProvider time
    )
    {
        if (OperatingSystem.IsWindows())
        {
            process.Kill(entireProcessTree: true);
        }
        else
        {
            await processes.StopAsync(grace, time);
        }

        await exited;
    }

    private static async Task<bool> ReleaseAsync(CommandContext context, Hold hold)
    {
        try
        {
            // Release even after Ctrl-C, so that the next waiter need not wait for the lock to expire.
            return await hold.Release(CancellationToken.None);
        }
        catch (RaftClusterException failed)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: the {hold.What} '{hold.Fence.Lock}' could not be released and ends with its "
                    + $"time to live: {failed.Message}"
            );
            return !hold.Lost.IsCancellationRequested;
        }
    }

    /// <summary>Reports an event on standard error, with --json only. Standard output belongs to the command.</summary>
    private static Task ReportAsync(CommandContext context, HoldLine line) =>
        context.Json
            ? context.Terminal.Error.WriteLineAsync(JsonSerializer.Serialize(line, CliJson.Readable.HoldLine))
            : Task.CompletedTask;

    private static ProcessStartInfo Start(CommandContext context, Hold hold, string mark, string[] command)
    {
        var start = new ProcessStartInfo(command[0], command[1..]) { UseShellExecute = false };
        start.Environment["RAFT_LOCK"] = hold.Fence.Lock;
        start.Environment["RAFT_FENCE"] = hold.Fence.ToString();
        start.Environment["RAFT_ENDPOINTS"] = context.Endpoints;
        start.Environment[HeldProcesses.Variable] = mark;
        return InheritedBytes.PreserveIn(start);
    }
}
