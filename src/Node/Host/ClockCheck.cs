using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Host;

/// <summary>
/// Checks at startup whether the time of the stored history is ahead of this machine's clock. That means that the clock
/// is not set yet, or that a leader's clock was once wrong.
/// </summary>
internal static partial class ClockCheck
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The other nodes are queried once in this many polls.</summary>
    private const int PollsPerSurvey = 5;

    /// <summary>
    /// Waits while the history is ahead of the clock, because a machine that has just booted sets its clock soon. If
    /// the other nodes' clocks agree with this one's, the history is wrong, and the node continues. The history's time
    /// then stands still until the clocks catch up.
    /// </summary>
    /// <returns>False when the node was told to stop first.</returns>
    public static async Task<bool> WaitAsync(
        AppliedPosition applied,
        ConfigurationAt members,
        NodeOptions options,
        StopSignal stop,
        Supervisor supervisor,
        ILogger log,
        TimeProvider time
    )
    {
        var history = UnixTime.FromMicroseconds(applied.Time);
        try
        {
            for (var polls = 0; history - time.GetUtcNow() > options.MaxClockSkew; polls++)
            {
                // Continue if the operator says that the clock is right (--accept-history-time), or if a majority of
                // the members has about the same time as this machine.
                if (
                    options.AcceptHistoryTime
                    || (
                        polls % PollsPerSurvey == 0
                        && await ClockSurvey.AgreesAsync(
                            NodeHost.ConsensusOptionsOf(options),
                            members,
                            time,
                            stop.Token
                        )
                    )
                )
                {
                    LogHistoryAhead(
                        log,
                        options.Node,
                        Measures.FormatMoment(history),
                        Measures.FormatMoment(time.GetUtcNow())
                    );
                    return true;
                }

                if (polls == 0)
                {
                    LogWaitsForClock(
                        log,
                        options.Node,
                        Measures.FormatMoment(time.GetUtcNow()),
                        Measures.FormatMoment(history)
                    );
                }

                supervisor.SetStatus(
                    $"waits for this machine's clock, which says {Measures.FormatMoment(time.GetUtcNow())}, "
                        + $"to reach its history, {Measures.FormatMoment(history)}"
                );
                await Task.Delay(_pollInterval, time, stop.Token);
            }

            return true;
        }
        catch (OperationCanceledException) when (stop.Token.IsCancellationRequested)
        {
            return false;
        }
    }

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "node {Node} waits: this machine's clock says {Now}, and its history has come to {History}. Set the clock. "
            + "If it is right, a leader's clock was once ahead: start with --accept-history-time, "
            + "and the node continues at once"
    )]
    private static partial void LogWaitsForClock(ILogger log, string node, string now, string history);

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "node {Node} continues though its history has come to {History} and the clocks say {Now}: "
            + "until then its changes have the time {History}, no history grows old, "
            + "and finished requests are remembered"
    )]
    private static partial void LogHistoryAhead(ILogger log, string node, string history, string now);
}
