using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// One run of <c>raftctl rolling-restart</c>. For each node in turn, it checks that the cluster can spare it, drains it
/// (keeps it from leading), restarts it, waits until it has caught up, and undrains it.
/// </summary>
/// <param name="context">The command.</param>
/// <param name="client">The cluster.</param>
/// <param name="exec">The shell command that restarts a node; null if the operator does it.</param>
/// <param name="within">How long a node may take until it is back.</param>
/// <param name="skip">Nodes that are left as they are.</param>
internal sealed class RollingRestart(
    CommandContext context,
    RaftClusterClient client,
    string? exec,
    TimeSpan within,
    IReadOnlyList<string> skip
)
{
    /// <summary>Problems shorter than this, such as an election or a slow response, are tolerated.</summary>
    private static readonly TimeSpan _transientTolerance = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    /// <summary>How often to try draining a node when no other leader was elected.</summary>
    private const int MaxDrains = 5;

    private readonly List<string> _done = [.. skip];

    // Whether a node may have been stopped, even if it is not done.
    private bool _hasOrderedRestart;

    internal async Task<int> RunAsync(bool isConfirmed)
    {
        var snapshot = await ClusterSnapshot.TakeAsync(context, client);
        if (UpgradeState.Of(snapshot.Members.Select(member => member.Node.View)) is { IsBelowFloor: true } state)
        {
            return context.Fail(
                ExitCodes.Usage,
                "state-version",
                $"{state.Summary}; no node was restarted",
                $"{state.Advice} To restart the nodes on the release that they run, use that release's raftctl."
            );
        }

        if (skip.Except(snapshot.Replicas).FirstOrDefault(id => snapshot.Find(id) is null) is { } unknownId)
        {
            return context.Fail(ExitCodes.Usage, "usage", $"--skip {unknownId}: there is no member {unknownId}");
        }

        if (Next(snapshot) is null)
        {
            return context.Fail(ExitCodes.Usage, "usage", "nothing to restart: all members are in --skip");
        }

        if (!snapshot.Replicas.IsEmpty && !context.Json)
        {
            await context.Terminal.Out.WriteLineAsync(
                $"read replicas are skipped, and may be restarted at any time: {string.Join(", ", snapshot.Replicas)}"
            );
        }

        if (!isConfirmed)
        {
            // For programs standard output is JSON alone.
            await (context.Json ? context.Terminal.Error : context.Terminal.Out).WriteLineAsync(
                $"would restart {string.Join(", then ", Order(snapshot))}"
            );
            return context.Fail(ExitCodes.Usage, "not-begun", "nothing was done", "Add --yes to start.");
        }

        try
        {
            while (Next(snapshot) is { } next)
            {
                await RestartAsync(next);
                _done.Add(next);
                snapshot = await ClusterSnapshot.TakeAsync(context, client);
            }
        }
        catch (RestartStoppedException stopped)
        {
            return context.Fail(stopped.ExitCode, "restart-stopped", stopped.Message, $"{stopped.Next}{Resumption()}");
        }

        await ReportAsync(new RestartLine("done"), $"done: {string.Join(", ", _done.Except(skip))}");
        return ExitCodes.Ok;
    }

    /// <summary>Returns the nodes still to restart, in order: learners, then followers, then the leader.</summary>
    private IEnumerable<string> Order(ClusterSnapshot snapshot) =>
        snapshot
            .Members.Where(member => !_done.Contains(member.Id))
            .OrderBy(member =>
                member.Id == snapshot.Leader ? 2
                : member.IsVoter ? 1
                : 0
            )
            .ThenBy(member => member.Id, StringComparer.Ordinal)
            .Select(member => member.Id);

    private string? Next(ClusterSnapshot snapshot) => Order(snapshot).FirstOrDefault();

    /// <summary>Tells the user how to continue after a stop.</summary>
    private string Resumption() =>
        _done.Count > 0 ? $"The same command with --skip {string.Join(',', _done)} continues from here."
        : _hasOrderedRestart ? "No other node was restarted."
        : "No node was restarted.";

    private async Task RestartAsync(string id)
    {
        var before = await CheckAsync(id, snapshot => snapshot.WhyNotRestartable(id));
        await DrainAsync(id);
        try
        {
            await RecheckAsync(id);
            _hasOrderedRestart = true;
            await OrderRestartAsync(before.Find(id)!);
            await AwaitReturnAsync(id, before.Find(id)!.Status!.Started);
        }
        catch (OperationCanceledException)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: interrupted; {id} may still be drained: run 'raftctl node undrain {id}'. {Resumption()}"
            );
            throw;
        }

        await UndrainAsync(id);
    }

    /// <summary>Waits until the node may be stopped, and returns the cluster's state.</summary>
    private async Task<ClusterSnapshot> CheckAsync(string id, Func<ClusterSnapshot, string?> whyNot)
    {
        var poller = new Poller(context, _pause, _transientTolerance);
        while (true)
        {
            var snapshot = await ClusterSnapshot.TakeAsync(context, client);
            if (whyNot(snapshot) is not { } why)
            {
                return snapshot;
            }

            if (!await poller.NextAsync())
            {
                throw new RestartStoppedException(ExitCodes.Rejected, $"{id} can't be restarted now: {why}");
            }
        }
    }

    /// <summary>Checks the others again, because draining a leader takes time, and makes their disks write.</summary>
    private async Task RecheckAsync(string id)
    {
        try
        {
            _ = await CheckAsync(
                id,
                snapshot =>
                    snapshot.Members.FirstOrDefault(other => other.Id != id && other.Trouble is not null)?.Trouble
                    ?? snapshot.Find(id)?.Objection
            );
        }
        catch (Exception stopped) when (stopped is RestartStoppedException or RaftClusterException)
        {
            await UndrainAsync(id);
            throw;
        }
    }

    private async Task DrainAsync(string id, int tries = 1)
    {
        try
        {
            var leader = await client.DrainAsync(id, drained: true, context.Cancellation);
            await ReportAsync(
                new RestartLine("drained", id),
                $"{id}: drained{(leader is null ? "" : $"; {leader.Id} leads")}"
            );
        }
        catch (RaftClusterException rejected) when (rejected.Code == "leader-not-changed" && tries < MaxDrains)
        {
            // Nothing has changed. A node that has only just restarted may be too slow to win the election in time.
            await context.DelayAsync(_pause);
            await DrainAsync(id, tries + 1);
        }
        catch (RaftClusterException rejected)
        {
            throw new RestartStoppedException(
                ExitCodes.Rejected,
                $"{id} can't be drained: {rejected.Message}",
                $"Run 'raftctl node undrain {id}' to make sure that it is not left drained. "
            );
        }
    }

    private async Task UndrainAsync(string id)
    {
        try
        {
            _ = await client.DrainAsync(id, drained: false, context.Cancellation);
        }
        catch (RaftClusterException rejected)
        {
            throw new RestartStoppedException(
                ExitCodes.Rejected,
                $"{id} is running, but can't be undrained: {rejected.Message}",
                $"Run 'raftctl node undrain {id}' to try again. "
            );
        }
    }

    /// <summary>Runs the restart command, or asks the operator to restart the node if there is none.</summary>
    private async Task OrderRestartAsync(MemberSnapshot node)
    {
        if (exec is null)
        {
            await ReportAsync(
                new RestartLine("restart", node.Id),
                $"{node.Id}: restart it now; waiting for it to come back"
            );
            return;
        }

        await ReportAsync(new RestartLine("restarting", node.Id), $"{node.Id}: restarting");
        var pid = node.Status!.Pid?.ToString(CultureInfo.InvariantCulture) ?? "";
        var command = exec.Replace("{pid}", pid, StringComparison.Ordinal);
        if (await Shell.RunAsync(context, command, node.Listed) is { } ending)
        {
            throw new RestartStoppedException(
                ExitCodes.Local,
                $"the command that restarts {node.Id} {ending}",
                await UndrainIfStillRunningAsync(node)
                    ? $"{node.Id} is still running, and is no longer drained. "
                    : $"{node.Id} is left drained: run 'raftctl node undrain {node.Id}' when it is healthy. "
            );
        }
    }

    /// <summary>
    /// Undrains a node that was never stopped, as when the command names a service that does not exist.
    /// </summary>
    /// <returns>Whether the node was still running and is now undrained.</returns>
    private async Task<bool> UndrainIfStillRunningAsync(MemberSnapshot node)
    {
        try
        {
            var found = (await ClusterSnapshot.TakeAsync(context, client)).Find(node.Id);
            if (found?.Status is not { Started: { } started } || started != node.Status!.Started)
            {
                return false;
            }

            _ = await client.DrainAsync(node.Id, drained: false, context.Cancellation);
            _hasOrderedRestart = false;
            return true;
        }
        catch (RaftClusterException)
        {
            return false;
        }
    }

    /// <summary>
    /// Waits until the node is healthy and has been restarted, which a start time other than
    /// <paramref name="startedBefore"/> shows.
    /// </summary>
    private async Task AwaitReturnAsync(string id, DateTimeOffset? startedBefore)
    {
        var poller = new Poller(context, _pause, within);
        string? trouble;
        do
        {
            try
            {
                var snapshot = await ClusterSnapshot.TakeAsync(context, client);
                var node = snapshot.Find(id);
                trouble = node switch
                {
                    null => $"{id} is no longer a member",
                    { Status: { } status } when status.Started == startedBefore =>
                        $"{id} was not restarted: it has been running since {startedBefore:O}",
                    _ => node.Trouble,
                };
                if (trouble is null)
                {
                    var took = poller.Elapsed;
                    await ReportAsync(
                        new RestartLine("back", id, node!.Status!.Version, (long)took.TotalMilliseconds),
                        $"{id}: back after {Durations.Short(took)}, version {node.Status.Version ?? "unknown"}"
                    );
                    return;
                }
            }
            catch (ClusterUnavailableException unavailable)
            {
                trouble = unavailable.Message;
            }
        } while (await poller.NextAsync());

        throw new RestartStoppedException(
            ExitCodes.Unavailable,
            $"{id} is not back within {Durations.Short(within)}: {trouble}",
            $"{id} is left drained: when it is healthy, run 'raftctl node undrain {id}', and add it to " + "--skip. "
        );
    }

    private Task ReportAsync(RestartLine line, string words) =>
        context.PrintAsync(line, CliJson.Readable.RestartLine, words);
}

internal sealed class RestartStoppedException(int exitCode, string message, string next = "") : Exception(message)
{
    internal int ExitCode => exitCode;

    /// <summary>What to do about the node at hand.</summary>
    internal string Next => next;
}

internal sealed record RestartLine(string Event, string? Node = null, string? Version = null, long? Ms = null);
