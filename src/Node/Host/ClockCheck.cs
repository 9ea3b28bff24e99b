using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Host;

/// <summary>
/// Checks at startup whether the last applied log entry has a time stamp in this machine's future. That stamp is called
/// the history's time. If it is ahead, either this machine's clock is not set yet, or a leader's clock was once wrong.
/// </summary>
internal static partial class ClockCheck
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(1);

    /// <summary>The other nodes are queried once in this many polls.</summary>
    private const int PollsPerSurvey = 5;

    /// <summary>
    /// Waits while the history is ahead of the clock, because a machine that has just booted sets its clock soon. If
    /// the clock turns out to be right, the node continues. Time stamps never go back, so new entries then keep the
    /// history's time until the clocks reach it.
    /// </summary>
    /// <returns>False when the node was told to stop first.</returns>
    public static async Task<bool> WaitAsync(
        NodeStorage storage,
        NodeOptions options,
        StopSignal stop,
        Supervisor supervisor,
        ILogger log,
        TimeProvider time
    )
    {
        var history = UnixTime.FromMicroseconds(storage.Rows.Applied.Time);
        var isAccepted = AcceptedHistory.Covers(options, history, time.GetUtcNow());
        try
        {
            for (var polls = 0; history - time.GetUtcNow() > options.MaxClockSkew; polls++)
            {
                // The clock is right if the operator says so (--accept-history-time), or if a majority of the members
                // has about the same time as this machine.
                var isSurveyDue = polls % PollsPerSurvey == 0;
                if (isAccepted || (isSurveyDue && await MajorityAgreesAsync()))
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
                        Measures.FormatMoment(history),
                        options.AcceptHistoryTime
                            ? "--accept-history-time was meant for an earlier start, so delete "
                                + $"{AcceptedHistory.PathOf(options)} and start again"
                            : "start with --accept-history-time"
                    );
                }

                supervisor.SetStatus(
                    $"waiting for this machine's clock, which says {Measures.FormatMoment(time.GetUtcNow())}, to "
                        + $"reach the latest time in its data, {Measures.FormatMoment(history)}"
                );
                await Task.Delay(_pollInterval, time, stop.Token);
            }

            return true;
        }
        catch (OperationCanceledException) when (stop.Token.IsCancellationRequested)
        {
            return false;
        }

        Task<bool> MajorityAgreesAsync() =>
            ClockSurvey.AgreesAsync(NodeHost.ConsensusOptionsOf(options), storage.Newest, time, stop.Token);
    }

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "node {Node} is waiting to start: this machine's clock says {Now}, but its data has timestamps up to "
            + "{History}. Set the clock. If it is right, a leader's clock was once ahead: "
            + "{Remedy}, and the node continues at once. If this is a disk snapshot, first run "
            + "'raftctl recover' on it, or fencing tokens can repeat"
    )]
    private static partial void LogWaitsForClock(ILogger log, string node, string now, string history, string remedy);

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "node {Node} is starting although its data has timestamps up to {History} and the clocks say {Now}: until "
            + "the clocks catch up, its changes get the time {History}, and neither history nor idempotency keys "
            + "expire. If this is a disk snapshot, run 'raftctl recover' on it"
    )]
    private static partial void LogHistoryAhead(ILogger log, string node, string history, string now);
}
