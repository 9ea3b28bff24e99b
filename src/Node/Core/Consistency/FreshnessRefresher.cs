using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Requests a read index when no read has done so lately, so that an idle node knows how fresh it is and can usually
/// serve a bounded read at once.
/// </summary>
internal static class FreshnessRefresher
{
    /// <summary>How old the newest read index may become before a new one is requested.</summary>
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(1);

    public static IAsyncDisposable Start(ReadGate gate, Freshness freshness, TimeProvider time) =>
        new BackgroundLoops().Start("freshness", OnFailure.Restart, stop => RunAsync(gate, freshness, time, stop));

    private static async Task RunAsync(ReadGate gate, Freshness freshness, TimeProvider time, CancellationToken stop)
    {
        var tick = SharedTimer.DelayAsync(SharedTimer.Period, time, stop);
        while (true)
        {
            await tick;

            // The next pause begins now, so that an attempt that has timed out is followed by another at once.
            tick = SharedTimer.DelayAsync(SharedTimer.Period, time, stop);
            if (freshness.Staleness is { } staleness && staleness < Interval)
            {
                continue;
            }

            using var limit = new CancellationTokenSource(_timeLimit, time);
            using var expiry = CancellationTokenSource.CreateLinkedTokenSource(stop, limit.Token);
            // A failure needs no handling: the staleness grows, and readers see that. Applying has no limit, or a node
            // that stays two seconds behind would seem ever staler.
            await gate.ConfirmAsync(expiry.Token, stop);
        }
    }
}
