using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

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

    private const int ReadBytes = 4 << 20;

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
        // Unique ids rely on this wait: only a clock that has passed the ids can raise them.
        var history = UnixTime.FromMicroseconds(options.UniqueIds ? LatestTimeIn(storage) : storage.Rows.Applied.Time);
        var tolerance = options.MaxClockSkew;
        try
        {
            for (var polls = 0; history - time.GetUtcNow() > tolerance; polls++)
            {
                // The clock is right if the operator says so (--accept-history-time), or if a majority of the members
                // has about the same time as this machine.
                var isSurveyDue = polls % PollsPerSurvey == 0;
                if (options.AcceptHistoryTime || (isSurveyDue && await MajorityAgreesAsync()))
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
                    tolerance = options.UniqueIds ? -tolerance : tolerance;
                    LogWaitsForClock(
                        log,
                        options.Node,
                        Measures.FormatMoment(time.GetUtcNow()),
                        Measures.FormatMoment(history)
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

    /// <summary>In a snapshot of a running node, only the log has the latest entries.</summary>
    private static long LatestTimeIn(NodeStorage storage)
    {
        var (log, latest) = (storage.Log, storage.Rows.Applied.Time);
        var next = Math.Max(log.FirstIndex, storage.Rows.Applied.Index + 1);
        try
        {
            while (next <= log.LastIndex && log.Read(next, log.LastIndex, ReadBytes) is [_, ..] entries)
            {
                next += entries.Count;
                foreach (var entry in entries.Where(one => one.Kind == LogEntryKind.Command && !one.Payload.IsEmpty))
                {
                    latest = Math.Max(latest, EntryCodec.ReadHeader(entry.Payload.Span).Time);
                }
            }
        }
        catch (ExpectationException)
        {
            // The node reports an unreadable entry when it has to apply it.
        }

        return latest;
    }

    [LoggerMessage(
        6,
        LogLevel.Warning,
        "node {Node} is waiting to start: this machine's clock says {Now}, but its data has timestamps up to "
            + "{History}. Set the clock. If it is right, a leader's clock was once ahead: start with "
            + "--accept-history-time, and the node continues at once. If this is a disk snapshot, first run "
            + "'raftctl recover' on it, or fencing tokens can repeat"
    )]
    private static partial void LogWaitsForClock(ILogger log, string node, string now, string history);

    [LoggerMessage(
        7,
        LogLevel.Warning,
        "node {Node} is starting although its data has timestamps up to {History} and the clocks say {Now}: until "
            + "the clocks catch up, its changes get the time {History}, and neither history nor idempotency keys "
            + "expire. If this is a disk snapshot, run 'raftctl recover' on it, even with --unique-ids"
    )]
    private static partial void LogHistoryAhead(ILogger log, string node, string history, string now);
}
