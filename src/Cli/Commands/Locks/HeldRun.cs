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
    /// <returns>Its exit code; <see cref="ExitCodes.LockLost"/> if the lock was lost before it ended.</returns>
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

        // The command's processes inherit this mark in their environment, so they are found even if their parent is
        // gone. The watchdog is a separate process that stops them if raftctl itself is killed or paused.
        var mark = Guid.NewGuid().ToString("N");
        await using var watchdog = new Watchdog(context.Terminal, grace, options.GraceOfOrphan(context.Parsed), mark);
        await watchdog.ArmAsync(hold.TimeLeft);
        var job = WindowsJob.Arm(context.Terminal);
        using var process = Process.Start(StartInfoOf(context, hold, mark, options.Command(context.Parsed)))!;
        // Always wait for the command to exit. Signals are forwarded, and the command decides what they mean.
        var exited = process.WaitForExitAsync(CancellationToken.None);
        var processes = new HeldProcesses(process.Id, mark);
        signals.ForwardTo(processes, exited);
        watchdog.Command = process.Id;
        await watchdog.ArmAsync(hold.TimeLeft);
        var line = new HoldLine("running", hold.Fence.Lock, hold.Fence.ToString(), hold.Owner, hold.Lease, process.Id);
        var reported = ReportAsync(context, line, after: Task.CompletedTask);

        // This task ends only when the lock is lost.
        var lost = Task.Delay(Timeout.InfiniteTimeSpan, hold.Lost);
        var first = Task.WhenAny(exited, lost);
        await watchdog.FollowAsync(hold.TimeLeft, first);
        if (!watchdog.HasFired && await first == exited)
        {
            var stopping = StopChildrenAsync(process, processes, signals.Last, grace, context.Terminal.Time);
            await watchdog.FollowAsync(hold.TimeLeft, stopping);
            await stopping;
            await watchdog.DisposeAsync();
            if (!watchdog.HasFired)
            {
                job?.Disarm();
                await reported;
                return process.ExitCode;
            }
        }

        line = new HoldLine("lost", hold.Fence.Lock, hold.Fence.ToString(), hold.Owner, hold.Lease, process.Id);
        reported = ReportAsync(context, line, after: reported);

        // Only one of the two sends SIGTERM, because many programs take a second one as an order to exit at once.
        if (!watchdog.HasFired)
        {
            await watchdog.ArmAsync(() => grace);
        }

        await (watchdog.HasFired ? exited : StopAsync(process, processes, exited, grace, context.Terminal.Time));
        await reported;
        return null;
    }

    /// <summary>
    /// Stops the children of a command that a signal killed, so that they don't run alongside the next holder's. A
    /// command that exits normally may leave processes running on purpose. <paramref name="signal"/> is the last one
    /// that was forwarded; 0 for none.
    /// </summary>
    private static async Task StopChildrenAsync(
        Process process,
        HeldProcesses processes,
        int signal,
        TimeSpan grace,
        TimeProvider time
    )
    {
        // A process that a signal has killed exits with 128 plus the signal's number.
        if (signal != 0 && process.ExitCode == 128 + signal)
        {
            processes.Signal(Posix.SIGTERM);
        }

        // Wait for all processes that got a signal, and kill those that outlast the grace period.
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
            if (!ChildProcess.TryKillTree(process))
            {
                // The job object kills its children when raftctl exits.
                process.Kill();
            }
        }
        else
        {
            await processes.StopAsync(grace, time);
        }

        await exited;
    }

    /// <summary>Releases the lock, and returns whether it was held until now.</summary>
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
                $"raftctl: the {hold.What} '{hold.Fence.Lock}' could not be released and will expire after its "
                    + $"TTL: {failed.Message}"
            );
            return !hold.Lost.IsCancellationRequested;
        }
    }

    /// <summary>Reports an event on standard error, with --json only. Standard output belongs to the command.</summary>
    private static async Task ReportAsync(CommandContext context, HoldLine line, Task after)
    {
        if (context.Json)
        {
            // A full pipe blocks the writing thread, which must not be the one that supervises the command.
            await after.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            await context.Terminal.Error.WriteLineAsync(JsonSerializer.Serialize(line, CliJson.Readable.HoldLine));
        }
    }

    private static ProcessStartInfo StartInfoOf(CommandContext context, Hold hold, string mark, string[] command)
    {
        var start = new ProcessStartInfo(command[0], command[1..]) { UseShellExecute = false };
        start.Environment["RAFT_LOCK"] = hold.Fence.Lock;
        start.Environment["RAFT_FENCE"] = hold.Fence.ToString();
        context.PassClusterTo(start);
        start.Environment[HeldProcesses.Variable] = mark;

        // Pass environment variables that are not UTF-8 on unchanged, which the runtime would not do.
        return InheritedBytes.PreserveIn(start);
    }
}
