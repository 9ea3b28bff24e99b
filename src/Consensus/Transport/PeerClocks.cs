using System.Collections.Concurrent;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Compares this machine's wall clock with the times in other nodes' responses, and logs when a clock is too far off.
/// The reference is cluster time: the clock for the history's timestamps, which follows this machine's wall clock as
/// long as that agrees with most other nodes.
/// </summary>
internal sealed partial class PeerClocks(ClusterClock clock, TimeSpan limit, ILogger logger)
{
    private readonly ConcurrentDictionary<string, bool> _skewedPeers = new(StringComparer.Ordinal);

    /// <summary>1 while this machine's clock is too far off, otherwise 0. It is a number for Interlocked.</summary>
    private int _isLocalSkewed;

    /// <summary>This machine's wall clock, in milliseconds since 1970.</summary>
    public long WallClockMs => clock.Wall.ToUnixTimeMilliseconds();

    /// <summary>Cluster time, in milliseconds since 1970; 0 until two wall clocks have agreed with it.</summary>
    public long ClusterTimeMs => clock.Confirmed?.ToUnixTimeMilliseconds() ?? 0;

    public TimeProvider Local => clock.Local;

    /// <summary>The current timestamp. Read it before a request, and pass it to <see cref="Observe"/>.</summary>
    public long Timestamp => clock.GetTimestamp();

    /// <summary>Records a sample of another node's clock.</summary>
    /// <param name="reported">
    /// Its clock, in milliseconds since 1970, at some moment between the request and the response; 0 if it sent none.
    /// </param>
    /// <param name="requestedAt"><see cref="Timestamp"/> when the request was sent.</param>
    /// <param name="confirmed">Its <see cref="ClusterTimeMs"/>; 0 if it sent none.</param>
    public void Observe(string peer, long reported, long requestedAt, long confirmed = 0)
    {
        if (TimeOf(reported) is not { } wall)
        {
            return;
        }

        // How far the peer's clock is ahead of cluster time. Warn only when it starts being too far off.
        var ahead = clock.Observe(peer, wall, requestedAt, TimeOf(confirmed));
        clock.ObserveLead(peer, TimeOf(confirmed));
        if (ahead.Duration() <= limit)
        {
            _skewedPeers.TryRemove(peer, out _);
        }
        else if (_skewedPeers.TryAdd(peer, true))
        {
            Log.Skewed(logger, peer, (long)ahead.TotalMilliseconds, (long)limit.TotalMilliseconds);
        }

        // Log when this machine's own clock starts or stops being too far from cluster time.
        var error = clock.Error;
        var isLocalSkewed = error.Duration() > limit ? 1 : 0;
        if (Interlocked.Exchange(ref _isLocalSkewed, isLocalSkewed) == isLocalSkewed)
        {
            return;
        }

        if (isLocalSkewed == 1)
        {
            Log.Off(logger, (long)error.Duration().TotalMilliseconds, error > TimeSpan.Zero ? "ahead of" : "behind");
        }
        else
        {
            Log.Right(logger);
        }
    }

    private static DateTimeOffset? TimeOf(long reported) =>
        reported > 0 && reported <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? DateTimeOffset.FromUnixTimeMilliseconds(reported)
            : null;

    private static partial class Log
    {
        [LoggerMessage(
            1102,
            LogLevel.Warning,
            "the clock of {Peer} is {Skew} ms ahead of cluster time; the tolerated clock skew is {Limit} ms"
        )]
        public static partial void Skewed(ILogger logger, string peer, long skew, long limit);

        [LoggerMessage(
            1105,
            LogLevel.Error,
            "this machine's clock is {Skew} ms {Side} the other nodes' clocks, so revisions are timestamped with "
                + "their time: correct this clock. If only one other node runs, its clock may be the wrong one"
        )]
        public static partial void Off(ILogger logger, long skew, string side);

        [LoggerMessage(1106, LogLevel.Information, "this machine's clock agrees with the other nodes' again")]
        public static partial void Right(ILogger logger);
    }
}
