using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>Measures a member's round-trip time, and warns when the election timeout is too short for it.</summary>
internal sealed partial class RoundTripWatch(string member, ConsensusOptions options, TimeProvider time, ILogger logger)
{
    /// <summary>Fewer slow responses in a row may be just a pause, or a connection being opened.</summary>
    private const int SlowInARow = 5;

    /// <summary>The warning advises an election timeout of this many round trips.</summary>
    private const int AdvisedRoundTrips = 4;

    private static readonly TimeSpan _betweenWarnings = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _slowSpellEnds = TimeSpan.FromSeconds(20);

    // Reports a round trip to the metrics; null if there are none.
    private readonly Action<TimeSpan>? _reportToMetrics = options.Measures.RoundTripsOf?.Invoke(member);

    // How many round trips in a row took more than half of the election timeout, the quickest of them, and when the
    // last one ended.
    private int _slowInARow;
    private TimeSpan _quickest;
    private long _slowEndedAt;
    private long? _warnedAt;
    private long? _lastSlowSampleAt;

    public LatencyWindow Recent { get; } = new();

    /// <summary>Records the duration of a heartbeat or a pre-vote that got a response or timed out.</summary>
    /// <param name="isUsual">
    /// Whether it is a heartbeat that got a response. The other cases are rare, and count only if they stay slow.
    /// </param>
    public void Add(TimeSpan took, bool isUsual)
    {
        if (took <= options.ElectionTimeout / 2)
        {
            _slowInARow = 0;
        }
        else if (_slowInARow == 0 || time.GetElapsedTime(_slowEndedAt) >= took)
        {
            // Count a slow call only if it began after the last counted one had ended. Otherwise one pause, which
            // delays all calls in flight, would look like several slow round trips.
            _quickest = _slowInARow == 0 || took < _quickest ? took : _quickest;
            (_slowInARow, _slowEndedAt) = (_slowInARow + 1, time.GetTimestamp());
        }

        var staysSlow = _slowInARow >= SlowInARow;
        if (isUsual || staysSlow)
        {
            ForgetPastSlowSpell(took);
            Recent.Add(took);
            _reportToMetrics?.Invoke(took);
        }

        if (staysSlow && (_warnedAt is not { } warnedAt || time.GetElapsedTime(warnedAt) >= _betweenWarnings))
        {
            _warnedAt = time.GetTimestamp();
            var trip = (long)_quickest.TotalMilliseconds;
            var timeout = (long)options.ElectionTimeout.TotalMilliseconds;
            Log.TooSlow(logger, member, trip, timeout, trip * AdvisedRoundTrips);
        }
    }

    /// <summary>
    /// The doctor advises a longer election timeout if round trips take a third of it. A restart or a pause that is
    /// over must not cause that advice for another thousand heartbeats.
    /// </summary>
    private void ForgetPastSlowSpell(TimeSpan took)
    {
        if (took > options.ElectionTimeout / 3)
        {
            _lastSlowSampleAt = time.GetTimestamp();
        }
        else if (_lastSlowSampleAt is { } at && time.GetElapsedTime(at) >= _slowSpellEnds)
        {
            _lastSlowSampleAt = null;
            Recent.Clear();
        }
    }

    private static partial class Log
    {
        [LoggerMessage(
            1254,
            LogLevel.Warning,
            "{Member} takes {RoundTrip} ms to respond, which is too long for an election timeout of {Timeout} ms: "
                + "start all nodes with --election-timeout {Advice}ms"
        )]
        public static partial void TooSlow(ILogger logger, string member, long roundTrip, long timeout, long advice);
    }
}
