using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Http;

/// <summary>
/// Periodically checks that this node can connect to the leader's HTTP port, which forwarding needs. Consensus checks
/// only the peer port.
/// </summary>
/// <param name="leader">Finds the leader; null when none is known, or this node leads.</param>
/// <param name="probe">Returns why no connection to a node can be made; null when it is not known to fail.</param>
/// <param name="log">Gets a warning when the leader becomes unreachable.</param>
internal sealed partial class LeaderApiWatch(
    Func<Member?> leader,
    Func<Member, CancellationToken, Task<string?>> probe,
    ILogger log
)
{
    /// <summary>The leader counts as unreachable after this many failed probes in a row.</summary>
    private const int FailuresInARow = 3;

    private static readonly TimeSpan _probeInterval = TimeSpan.FromSeconds(2);

    private volatile Failure? _failure;

    /// <summary>Why this node can't forward to the leader with this id; null when it can.</summary>
    public string? UnreachableReason(string id) =>
        _failure is { Count: >= FailuresInARow } failure && failure.Leader == id ? failure.Why : null;

    /// <summary>Probes the leader periodically until it is cancelled.</summary>
    public async Task RunAsync(TimeProvider time, CancellationToken stop)
    {
        while (true)
        {
            await SharedTimer.DelayAsync(_probeInterval, time, stop);
            await ProbeAsync(stop);
        }
    }

    public async Task ProbeAsync(CancellationToken stop)
    {
        if (leader() is not { } other || await probe(other, stop) is not { } cause)
        {
            _failure = null;
            return;
        }

        var count = _failure is { } before && before.Leader == other.Id ? before.Count + 1 : 1;
        var why = $"it can't connect to the HTTP port of the leader, {other.Id}: {cause}";
        _failure = new Failure(other.Id, count, why);
        if (count == FailuresInARow)
        {
            LogUnreachable(log, why);
        }
    }

    [LoggerMessage(36, LogLevel.Warning, "is not ready: {Reason}")]
    private static partial void LogUnreachable(ILogger logger, string reason);

    private sealed record Failure(string Leader, int Count, string Why);
}
