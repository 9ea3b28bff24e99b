using System.Collections.Concurrent;
using System.Runtime.InteropServices;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The clock for the timestamps in the history ("cluster time"). It follows this machine's wall clock as long as that
/// advances like the monotonic clock and agrees with most voters.
/// <para>
/// A jump is followed only after it has lasted, because the log's time never goes back. A leader that was a day ahead
/// for a few seconds would expire a day of history and idempotency keys, and leave that time in the log. It is not
/// enough that other nodes jumped too, because they may run on the same machine.
/// </para>
/// </summary>
/// <remarks>
/// All private numbers are in ticks. An offset is a time of day minus the monotonic clock, so it stays constant while a
/// clock runs normally, and changes by an hour when that clock is set an hour ahead. Each read of the time chooses the
/// offset anew (ChooseOffset), from this machine's wall clock and the samples of other nodes' clocks (Observe). Timers,
/// timestamps and the time zone come unchanged from the local provider.
/// <para>
/// For example, the limit is one second, and cluster time is 12:00 when the wall clock changes:
/// </para>
/// <list type="bullet">
/// <item>It moves by 0.1 s. Cluster time follows gradually (CorrectSmallDifference).</item>
/// <item>It shows 13:00, and most nodes still show 12:00. Cluster time stays with them (MedianOffset).</item>
/// <item>It shows 13:00 after an hour of suspension. Cluster time follows at once (IsExplainedBySuspension).</item>
/// <item>All nodes jump to 13:00. Cluster time follows ten minutes later (FollowJumpIfItLasts).</item>
/// </list>
/// </remarks>
public sealed class ClusterClock(TimeProvider local, TimeSpan limit) : TimeProvider
{
    internal static readonly TimeSpan SampleLifetime = TimeSpan.FromMinutes(5);

    /// <summary>
    /// How long a jump must last before it is followed. The jump of a machine that was paused does last.
    /// </summary>
    internal static readonly TimeSpan JumpHoldTime = TimeSpan.FromMinutes(10);

    /// <summary>A small difference is corrected gradually, over this many times its length: 0.3 s take 3 s.</summary>
    private const int SlewFactor = 10;

    /// <summary>
    /// A wall clock this close to the median is used instead of the median, because samples of other clocks are less
    /// exact.
    /// </summary>
    private const long NearMedianTicks = 250 * TimeSpan.TicksPerMillisecond;

    private readonly Lock _gate = new();

    // The last sample of each other voter's wall clock, by the node's name.
    private readonly Dictionary<string, Sample> _peerSamples = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, TimeSpan> _leads = new(StringComparer.Ordinal);
    private readonly long _limit = limit.Ticks;

    // Cluster time is the monotonic time plus this offset. The fields below only serve to choose it and report changes.
    private long _offset = WallOffset(local, out _);

    // The monotonic time at which _offset was last chosen. The time since then limits a gradual correction.
    private long _offsetChosenAt = MonotonicTicks(local);

    // A jump that is not followed yet: the offset that it leads to, and when it was first seen.
    private (long Offset, long Since)? _pendingJump;

    // The monotonic time of the start, or of the last jump that was followed because it had lasted.
    private long _steadySince = MonotonicTicks(local);

    // The value of Slept when it last explained a jump, so that one suspension explains only one jump.
    private long _explainedSleepTicks;

    // The lowest offset since the event Advanced last fired. Measuring from it lets many small steps add up.
    private long _lowestOffset = long.MaxValue;

    // Whether two wall clocks have ever agreed with cluster time. Until then, it may have been wrong from the start.
    private bool _isConfirmed;

    // The confirmed time that another node reported last. It breaks a tie between two clocks.
    private Sample? _reportedConfirmed;

    // The value of LocalVotes at the last sample.
    private bool _localVotes = true;

    /// <summary>
    /// Raised when the time has moved forward by more than a second, so that timers set for a time of day are late.
    /// </summary>
    public event EventHandler? Advanced;

    public override long TimestampFrequency => local.TimestampFrequency;

    public override TimeZoneInfo LocalTimeZone => local.LocalTimeZone;

    /// <summary>This machine's wall clock, right or wrong.</summary>
    public DateTimeOffset Wall => local.GetUtcNow();

    /// <summary>
    /// The latest time in the history. The leader keeps advancing it while this machine is suspended.
    /// </summary>
    internal Func<DateTimeOffset> History { private get; init; } = static () => DateTimeOffset.MinValue;

    /// <summary>
    /// The total time for which this machine was suspended. The monotonic clock stands still during suspension.
    /// </summary>
    internal Func<TimeSpan> Slept { private get; init; } = static () => TimeSpan.Zero;

    /// <summary>
    /// Whether a node votes. Only voters' clocks count, because any number of read replicas may share one machine.
    /// </summary>
    internal Func<string, bool> IsVoter { private get; init; } = static _ => true;

    internal Func<bool> LocalVotes { private get; init; } = static () => true;

    /// <summary>How far the wall clock is ahead of cluster time.</summary>
    public TimeSpan Error => Wall - GetUtcNow();

    /// <summary>Cluster time, if two wall clocks have agreed with it; otherwise null.</summary>
    internal DateTimeOffset? Confirmed => Volatile.Read(ref _isConfirmed) ? GetUtcNow() : null;

    internal TimeProvider Local => local;

    /// <summary>
    /// Whether cluster time has run for <see cref="JumpHoldTime"/> without a jump, and no clock asks for one. Until
    /// then it may be as wrong as the clocks were at the start.
    /// </summary>
    internal bool IsSettled
    {
        get
        {
            lock (_gate)
            {
                return _pendingJump is null && MonotonicTicks(local) - _steadySince >= JumpHoldTime.Ticks;
            }
        }
    }

    /// <summary>How often cluster time has followed a forward jump that no suspension explains.</summary>
    internal int Jumps { get; private set; }

    public override long GetTimestamp() => local.GetTimestamp();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        local.CreateTimer(callback, state, dueTime, period);

    public override DateTimeOffset GetUtcNow()
    {
        var wall = WallOffset(local, out var now);
        long offset;
        bool hasAdvanced;
        lock (_gate)
        {
            _lowestOffset = Math.Min(_lowestOffset, _offset);
            offset = _offset = ChooseOffset(wall, now);
            _offsetChosenAt = Math.Max(_offsetChosenAt, now);
            hasAdvanced = offset - _lowestOffset > TimeSpan.TicksPerSecond;
            if (hasAdvanced)
            {
                _lowestOffset = offset;
            }
        }

        if (hasAdvanced)
        {
            Advanced?.Invoke(this, EventArgs.Empty);
        }

        return new DateTimeOffset(now + offset, TimeSpan.Zero);
    }

    /// <inheritdoc cref="IClusterStatus.ClockLeadOf"/>
    internal TimeSpan? LeadOf(string node) => _leads.TryGetValue(node, out var lead) ? lead : null;

    /// <summary>Records the cluster time in a response. A delay on the way can only make the lead smaller.</summary>
    internal void ObserveLead(string node, DateTimeOffset? confirmed)
    {
        if (confirmed is { } time)
        {
            _leads[node] = TimeSpan.FromTicks(Math.Max(0, (time - GetUtcNow()).Ticks));
        }
        else
        {
            _ = _leads.TryRemove(node, out _);
        }
    }

    /// <summary>Records a sample of another node's clock.</summary>
    /// <param name="clock">Its wall clock at some moment between the request and now.</param>
    /// <param name="requestedAt">When the request was sent, as a <see cref="GetTimestamp"/>.</param>
    /// <param name="confirmed">Its <see cref="Confirmed"/> time; null when it reported none.</param>
    /// <returns>How far its clock is ahead of this node's cluster time.</returns>
    internal TimeSpan Observe(string node, DateTimeOffset clock, long requestedAt, DateTimeOffset? confirmed = null)
    {
        var wall = WallOffset(local, out var now);
        var requested = Math.Min(now, ToTicks(local, requestedAt));
        var counts = IsVoter(node);
#if CHAOS
        counts |= StateMachine.Mutant.Is(StateMachine.Mutant.CountReplicaClocks);
#endif
        lock (_gate)
        {
            _localVotes = LocalVotes();
            if (!counts)
            {
                _ = _peerSamples.Remove(node);
                return TimeSpan.FromTicks(ToSample(clock).Offset - _offset);
            }

            if (!_peerSamples.ContainsKey(node))
            {
                RemoveOldSamples(now);
            }

            var sample = _peerSamples[node] = ToSample(clock);
            if (confirmed is { } time)
            {
                _reportedConfirmed = ToSample(time);
            }

            if (!_isConfirmed)
            {
                // Count the wall clocks that agree with cluster time: the other nodes', and this machine's.
                var agreeingClocks = CountPeersNear(_offset, now) + (Distance(wall, _offset) <= _limit ? 1 : 0);
                _isConfirmed = agreeingClocks >= 2;
            }

            return TimeSpan.FromTicks(sample.Offset - _offset);
        }

        // The other node read its clock at some moment of the round trip, which gives a range of possible offsets.
        // Choose the one closest to this node's, so that a slow response does not look like a wrong clock. For example,
        // if a request ran from 12:00:00 to 12:00:02, a reading of 12:00:01 differs by 0, and 12:00:05 by 3 s.
        Sample ToSample(DateTimeOffset reading) =>
            new(Math.Clamp(_offset, reading.UtcTicks - now, reading.UtcTicks - requested), now);
    }

    /// <summary>How many other nodes' clocks agree with this machine's wall clock.</summary>
    internal int CountAgreeing()
    {
        var wall = WallOffset(local, out var now);
        lock (_gate)
        {
            return CountPeersNear(wall, now);
        }
    }

    /// <summary>Reads the offset of this machine's wall clock, and the monotonic time of that reading.</summary>
    private static long WallOffset(TimeProvider local, out long now)
    {
        now = MonotonicTicks(local);
        return local.GetUtcNow().UtcTicks - now;
    }

    private static long MonotonicTicks(TimeProvider local) => ToTicks(local, local.GetTimestamp());

    private static long ToTicks(TimeProvider local, long timestamp) => local.GetElapsedTime(0, timestamp).Ticks;

    private static long Distance(long one, long other) => Math.Abs(one - other);

    /// <summary>Forgets nodes that are gone, so that members with ever new names don't fill the table.</summary>
    private void RemoveOldSamples(long now)
    {
        foreach (
            var node in _peerSamples.Where(other => !other.Value.IsRecent(now)).Select(other => other.Key).ToList()
        )
        {
            _ = _peerSamples.Remove(node);
        }
    }

    /// <summary>How many other nodes have a recent sample that is within the limit of an offset.</summary>
    private int CountPeersNear(long offset, long now) =>
        _peerSamples.Values.Count(sample => sample.IsRecent(now) && Distance(sample.Offset, offset) <= _limit);

    /// <summary>
    /// Chooses the offset of cluster time. <c>wall</c> is the offset of the local wall clock, and <c>now</c> the
    /// monotonic time. Called under the lock.
    /// </summary>
    private long ChooseOffset(long wall, long now)
    {
        // The target is the local wall clock, or the median of all nodes if the local clock is far from it.
        var median = MedianOffset(wall, now);
        var target = wall;
        if (median is { } medianOffset && Distance(wall, medianOffset) > Math.Min(NearMedianTicks, _limit))
        {
            target = medianOffset;
        }

        var isSmallDifference = Distance(target, _offset) <= _limit;
        if (isSmallDifference)
        {
            _pendingJump = null;
            return CorrectSmallDifference(target, median, now);
        }

        // A large difference is followed at once in two cases. Cluster time was never confirmed, and now other nodes
        // have reported theirs. Or the machine was suspended, so the time has really passed.
        var wasWrongFromStart = median is not null && !_isConfirmed;
        if (wasWrongFromStart || IsExplainedBySuspension(target, now))
        {
            return target;
        }

        return FollowJumpIfItLasts(target, now);
    }

    /// <summary>The next offset, when the target is within the limit by which clocks may differ anyway.</summary>
    private long CorrectSmallDifference(long target, long? median, long now)
    {
        // The other nodes show that cluster time is off, so correct it at once.
        var movesTowardMedian = median is { } middle && Distance(target, middle) < Distance(_offset, middle);
        if (movesTowardMedian)
        {
            return target;
        }

        // Only this machine's clock asks for the change. Follow it gradually, so that cluster time does not step back.
        return _offset + Math.Clamp(target - _offset, -MaxSlew(now), MaxSlew(now));
    }

    /// <summary>Keeps the current offset until the jump to the target has lasted for the hold time.</summary>
    private long FollowJumpIfItLasts(long target, long now)
    {
        // A jump to another time restarts the wait.
        if (_pendingJump is not { } jump || Distance(target, jump.Offset) > _limit)
        {
            _pendingJump = jump = (target, now);
        }

        if (now - jump.Since < JumpHoldTime.Ticks)
        {
            return _offset;
        }

        _steadySince = now;
        Jumps += target > _offset ? 1 : 0;
        return target;
    }

    /// <summary>
    /// Whether the apparent jump is a standstill of this machine's monotonic clock, as shown by the operating system or
    /// by the history.
    /// </summary>
    private bool IsExplainedBySuspension(long target, long now)
    {
        // The log shows that the other nodes ran while this one stood still. For example, cluster time is 12:00, the
        // newest entry is from 12:59, and the target is 13:00.
        var historyOffset = History().UtcTicks - now;
        var isHistoryAhead = historyOffset - _offset > _limit;
        // The target must be after the newest entry, or less than the limit before it.
        var targetReachesHistory = historyOffset - target < _limit;
        if (isHistoryAhead && targetReachesHistory)
        {
            return true;
        }

        // Otherwise the jump must match the new suspension time that the operating system reports.
        var slept = Slept().Ticks;
        if (Distance(target - _offset, slept - _explainedSleepTicks) > _limit)
        {
            return false;
        }

        _explainedSleepTicks = slept;
        return true;
    }

    /// <summary>How far a gradual correction may move the offset, for the time since it was last chosen.</summary>
    private long MaxSlew(long now) => Math.Max(0, now - _offsetChosenAt) / SlewFactor;

    /// <summary>The median offset of the voters' wall clocks; null when there is no recent sample.</summary>
    private long? MedianOffset(long wall, long now)
    {
        // A node without a vote may have a sample of the leader only, whose confirmed time stands for all voters.
        if (!_localVotes && _reportedConfirmed is { } reported && reported.IsRecent(now))
        {
            return reported.Offset;
        }

        // One element for each other node, and one for this one. The bound protects the stack: with samples of more
        // nodes than a cluster can have members, the span is empty and there is no median.
        var capacity = _peerSamples.Count <= ClusterConfiguration.MaximumMembers ? _peerSamples.Count + 1 : 0;
        Span<long> readings = stackalloc long[capacity];
        var count = 0;
        foreach (var sample in _peerSamples.Values)
        {
            if (sample.IsRecent(now) && count < readings.Length - 1)
            {
                readings[count++] = sample.Offset;
            }
        }

        if (count == 0)
        {
            return null;
        }

        if (_localVotes)
        {
            readings[count++] = wall;
        }

        readings[..count].Sort();

        // The two middle values, which are the same one if the count is odd.
        var earlier = readings[(count - 1) / 2];
        var later = readings[count / 2];

        // Any offset between the two is a median, so take the one closest to the preferred offset.
        return Math.Clamp(BreakTie(earlier, later, now), earlier, later);
    }

    /// <summary>
    /// Chooses an offset when the median lies between two clocks. It prefers the confirmed time that another node
    /// reported, and then the current offset.
    /// </summary>
    private long BreakTie(long earlier, long later, long now)
    {
        // An old report may have drifted, so a node whose own time is confirmed ignores it. A node without a confirmed
        // time has nothing better, and uses a report of any age.
        if (_reportedConfirmed is { } reported && (reported.IsRecent(now) || !_isConfirmed))
        {
            return reported.Offset;
        }

        // Keep the current offset if it is confirmed, or if the two clocks agree anyway.
        if (_isConfirmed || later - earlier <= _limit)
        {
            return _offset;
        }

        // Nothing confirms either clock. History never goes back, so a time that is too early does less harm. Choose
        // the earlier one, unless the history is already well past it.
        return History().UtcTicks - now - earlier > _limit ? later : earlier;
    }

    /// <summary>Another clock's offset, and the monotonic time at which it was sampled.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Sample(long Offset, long At)
    {
        public bool IsRecent(long now) => now - At <= SampleLifetime.Ticks;
    }
}
