using System.Collections.Concurrent;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>Compares this machine's wall clock with the other nodes', again and again, and says when one of them is far off.</summary>
/// <param name="clock">The time that counts, which hears what the others' clocks say.</param>
/// <param name="limit">How far they may be apart.</param>
/// <param name="logger">Where it says so.</param>
internal sealed partial class PeerClocks(ClusterClock clock, TimeSpan limit, ILogger logger)
{
    private readonly ConcurrentDictionary<string, bool> _far = new(StringComparer.Ordinal);
    private int _isFar;

    /// <summary>This machine's wall clock, in milliseconds since 1970.</summary>
    public long Now => clock.Wall.ToUnixTimeMilliseconds();

    /// <summary>The time that counts, in milliseconds since 1970; 0 until two wall clocks agreed with it.</summary>
    public long Confirmed => clock.Confirmed?.ToUnixTimeMilliseconds() ?? 0;

    /// <summary>The time stamp to be given with what another node says then.</summary>
    public long Asked => clock.GetTimestamp();

    /// <summary>Takes note of another node's clock.</summary>
    /// <param name="peer">Its id.</param>
    /// <param name="said">Its clock, in milliseconds since 1970, some time between the question and its answer; 0 when it did not say.</param>
    /// <param name="askedAt"><see cref="Asked"/> at the question.</param>
    /// <param name="confirmed">Its <see cref="Confirmed"/>; 0 when it did not say.</param>
    public void Observe(string peer, long said, long askedAt, long confirmed = 0)
    {
        if (TimeOf(said) is not { } wall)
        {
            return;
        }

        var ahead = clock.Observe(peer, wall, askedAt, TimeOf(confirmed));
        var isFar = ahead.Duration() > limit;
        if (!_far.TryGetValue(peer, out var wasFar) || wasFar != isFar)
        {
            _far[peer] = isFar;
            if (isFar)
            {
                Log.Skewed(logger, peer, (long)ahead.TotalMilliseconds, (long)limit.TotalMilliseconds);
            }
        }

        var error = clock.Error;
        var isOff = error.Duration() > limit ? 1 : 0;
        if (Interlocked.Exchange(ref _isFar, isOff) == isOff)
        {
            return;
        }

        if (isOff == 1)
        {
            Log.Off(logger, (long)error.Duration().TotalMilliseconds, error > TimeSpan.Zero ? "ahead of" : "behind");
        }
        else
        {
            Log.Right(logger);
        }
    }

    private static DateTimeOffset? TimeOf(long said) =>
        said > 0 && said <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? DateTimeOffset.FromUnixTimeMilliseconds(said)
            : null;

    private static partial class Log
    {
        [LoggerMessage(1102, LogLevel.Warning, "the clock of {Peer} is {Skew} ms ahead of the time that counts here; more than {Limit} ms is too much")]
        public static partial void Skewed(ILogger logger, string peer, long skew, long limit);

        [LoggerMessage(1105, LogLevel.Error, "this machine's clock is {Skew} ms {Side} the other nodes', and history "
            + "goes by theirs: set the clock. If only one other node runs, its clock may be the wrong one")]
        public static partial void Off(ILogger logger, long skew, string side);

        [LoggerMessage(1106, LogLevel.Information, "this machine's clock agrees with the other nodes' again")]
        public static partial void Right(ILogger logger);
    }
}
