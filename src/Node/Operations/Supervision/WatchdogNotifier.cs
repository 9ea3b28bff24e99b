using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Operations.Supervision;

/// <summary>
/// Sends periodic heartbeats, with the node's status, to the service manager. Before each one the node probes its own
/// API through its port, as a client would, so a process that runs but does not respond sends none.
/// </summary>
internal static partial class WatchdogNotifier
{
    /// <summary>How often the status text is updated if there is no watchdog.</summary>
    private static readonly TimeSpan _statusInterval = TimeSpan.FromSeconds(5);

    /// <summary>Reports that the node is ready, and starts the heartbeats.</summary>
    public static IAsyncDisposable Start(
        NodeOptions options,
        Supervisor supervisor,
        IClusterStatus consensus,
        TimeProvider time,
        ILogger log
    )
    {
        supervisor.Ready(Describe(options, consensus.Status));
        return new BackgroundLoops().Start(
            "watchdog",
            OnFailure.Restart,
            stop => RunAsync(options, supervisor, consensus, time, log, stop)
        );
    }

    /// <summary>Describes the node's state in one line.</summary>
    internal static string Describe(NodeOptions options, ConsensusStatus status)
    {
        var activity = status switch
        {
            { RebuildReason: not null } => "is being rebuilt from the others",
            { Role: Role.Leader } => "leads",
            { Leader.Id: var leader } => $"follows {leader}",
            _ => "knows no leader",
        };
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{options.Node} serves {Addresses.Format(options.Http)}, {activity}, "
                + $"term {status.Term}{(status.IsDrained ? ", drained" : "")}"
        );
    }

    private static async Task RunAsync(
        NodeOptions options,
        Supervisor supervisor,
        IClusterStatus consensus,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        // No service manager, such as systemd, expects notifications.
        if (!supervisor.IsEnabled)
        {
            return;
        }

        // A third of the timeout, so that one heartbeat may be late.
        var interval = Supervisor.WatchdogTimeout / 3 ?? _statusInterval;
        using var probe = new HealthProbe(options, interval);
        using var timer = new PeriodicTimer(interval, time);
        while (await timer.WaitForNextTickAsync(stop))
        {
            if ((await probe.CheckAsync(HealthProbe.Live, stop)) is { Passed: false } failed)
            {
                LogNoAnswer(log, options.Node, OneLine.Of(failed.Text));
                continue;
            }

            supervisor.Heartbeat(Describe(options, consensus.Status));
        }
    }

    [LoggerMessage(32, LogLevel.Warning, "node {Node} does not respond to its own health check: {Reason}")]
    private static partial void LogNoAnswer(ILogger log, string node, string reason);
}
