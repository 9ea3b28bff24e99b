using System.Runtime.InteropServices;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The clock for the timestamps in the history ("cluster time"). It follows this machine's wall clock as long as that
/// advances like the monotonic clock and agrees with most other nodes. A jump is followed only after it has lasted,
/// because the log's time never goes back: a leader that was ahead for a few seconds would expire the history and the
/// finished requests, and affect every later start. That other nodes jumped too proves little, because they may run on
/// the same machine.
/// <para> Each clock is stored as its offset from this machine's monotonic clock. Timers, timestamps and the time zone
/// come unchanged from the local provider. </para>
/// </summary>
/// <param name="own">This machine's clocks.</param>
/// <param name="limit">How far the clocks of two nodes may differ.</param>
public sealed class ClusterClock(TimeProvider own, TimeSpan limit) : TimeProvider
{
    /// <summary>How long a sample of another node's clock stays valid.</summary>
    internal static readonly TimeSpan Remembered = TimeSpan.FromMinutes(5);

    /// <summary>
    /// How long a jump must last before it is followed. The jump of a machine that was paused does last.
    /// </summary>
    internal static readonly TimeSpan Settled = TimeSpan.FromMinutes(10);

    /// <summary>A small difference is corrected gradually, over this many times its length.</summary>
    private const int Slowness = 10;

    /// <summary>
    /// A wall clock this close to the median is used instead of the median, because samples of other clocks are less
    /// exact.
    /// </summary>
    private const long Close = 250 * TimeSpan.TicksPerMillisecond;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Heard> _others = new(StringComparer.Ordinal);
    private readonly long _limit = limit.Ticks;
    private long _ahead = AheadOf(own, out _);
    private long _readAt = Steady(own);
    private (long Ahead, long Since)? _jump;
    private long _slept;

    // The lowest offset since Advanced was last raised.
    private long _lowest = long.MaxValue;

    // Whether two wall clocks have ever agreed with cluster time. Until then, it may have been wrong from the start.
    private bool _isConfirmed;

    // The confirmed time that another node reported last. A follower hears only from the leader, which hears from all
    // nodes.
    private Heard? _told;

    /// <summary>
    /// Raised when the time has moved forward by more than a second, so that timers set for a time of day are late.
    /// </summary>
    public event EventHandler? Advanced;

    /// <inheritdoc/>
    public override long TimestampFrequency => own.TimestampFrequency;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => own.LocalTimeZone;

    /// <summary>This machine's wall clock, right or wrong.</summary>
    public DateTimeOffset Wall => own.GetUtcNow();

    /// <summary>
    /// The latest time in the history. The leader keeps advancing it while this machine is suspended.
    /// </summary>
    internal Func<DateTimeOffset> History { private get; init; } = static () => DateTimeOffset.MinValue;

    /// <summary>
    /// The total time for which this machine was suspended. The monotonic clock stands still during suspension.
    /// </summary>
    internal Func<TimeSpan> Slept { private get; init; } = static () => TimeSpan.Zero;

    /// <summary>How far the wall clock is ahead of cluster time.</summary>
    public TimeSpan Error => Wall - GetUtcNow();

    /// <summary>Cluster time, if two wall clocks have agreed with it; otherwise null.</summary>
    internal DateTimeOffset? Confirmed => Volatile.Read(ref _isConfirmed) ? GetUtcNow() : null;

    /// <inheritdoc/>
    public override long GetTimestamp() => own.GetTimestamp();

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        own.CreateTimer(callback, state, dueTime, period);

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow()
    {
        var wall = AheadOf(own, out var now);
        long ahead;
        bool hasAdvanced;
        lock (_gate)
        {
            _lowest = Math.Min(_lowest, _ahead);
            ahead = _ahead = Judge(wall, now);
            _readAt = Math.Max(_readAt, now);
            hasAdvanced = ahead - _lowest > TimeSpan.TicksPerSecond;
            _lowest = hasAdvanced ? ahead : _lowest;
        }

        if (hasAdvanced)
        {
            Advanced?.Invoke(this, EventArgs.Empty);
        }

        return new DateTimeOffset(now + ahead, TimeSpan.Zero);
    }

    /// <summary>Records a sample of another node's clock.</summary>
    /// <param name="node">Its name.</param>
    /// <param name="clock">Its wall clock at some moment between the request and now.</param>
    /// <param name="askedAt">When the request was sent, as a <see cref="GetTimestamp"/>.</param>
    /// <param name="confirmed">Its <see cref="Confirmed"/> time; null when it reported none.</param>
    /// <returns>How far its clock is ahead of this node's cluster time.</returns>
    internal TimeSpan Observe(string node, DateTimeOffset clock, long askedAt, DateTimeOffset? confirmed = null)
    {
        var wall = AheadOf(own, out var now);
        var asked = Math.Min(now, ToTicks(own, askedAt));
        lock (_gate)
        {
            var heard = _others[node] = Hear(clock);
            _told = confirmed is { } time ? Hear(time) : _told;
            _isConfirmed = _isConfirmed || OthersNear(_ahead, now) + (Apart(wall, _ahead) <= _limit ? 1 : 0) >= 2;
            return TimeSpan.FromTicks(heard.Ahead - _ahead);
        }

        // Within the uncertainty of the round trip, choose the offset closest to this node's.
        Heard Hear(DateTimeOffset said) => new(Math.Clamp(_ahead, said.UtcTicks - now, said.UtcTicks - asked), now);
    }

    /// <summary>How many other nodes' clocks agree with this machine's wall clock.</summary>
    internal int CountAgreeing()
    {
        var wall = AheadOf(own, out var now);
        lock (_gate)
        {
            return OthersNear(wall, now);
        }
    }

    private static long AheadOf(TimeProvider own, out long now)
    {
        now = Steady(own);
        return own.GetUtcNow().UtcTicks - now;
    }

    private static long Steady(TimeProvider own) => ToTicks(own, own.GetTimestamp());

    private static long ToTicks(TimeProvider own, long timestamp) => own.GetElapsedTime(0, timestamp).Ticks;

    private static long Apart(long one, long other) => Math.Abs(one - other);

    private int OthersNear(long ahead, long now) =>
        _others.Values.Count(heard => heard.IsRemembered(now) && Apart(heard.Ahead, ahead) <= _limit);

    private long Judge(long wall, long now)
    {
        var middle = Middle(wall, now);
        var aim = middle is { } most && Apart(wall, most) > Math.Min(Close, _limit) ? most : wall;
        if (Apart(aim, _ahead) <= _limit)
        {
            _jump = null;
            return middle is { } near && Apart(aim, near) < Apart(_ahead, near)
                ? aim
                : _ahead + Math.Clamp(aim - _ahead, -StepBy(now), StepBy(now));
        }

        if ((middle is not null && !_isConfirmed) || HasSlept(aim, now))
        {
            return aim;
        }

        if (_jump is not { } jump || Apart(aim, jump.Ahead) > _limit)
        {
            _jump = jump = (aim, now);
        }

        return now - jump.Since < Settled.Ticks ? _ahead : aim;
    }

    /// <summary>
    /// Whether the apparent jump is a standstill of this machine's monotonic clock, as shown by the operating system or
    /// by the history.
    /// </summary>
    private bool HasSlept(long aim, long now)
    {
        var history = History().UtcTicks - now;
        if (history - _ahead > _limit && aim - history > -_limit)
        {
            return true;
        }

        var slept = Slept().Ticks;
        if (Apart(aim - _ahead, slept - _slept) > _limit)
        {
            return false;
        }

        _slept = slept;
        return true;
    }

    private long StepBy(long now) => Math.Max(0, now - _readAt) / Slowness;

    /// <summary>The median offset of the nodes' wall clocks; null when there is no recent sample.</summary>
    private long? Middle(long wall, long now)
    {
        Span<long> said = stackalloc long[_others.Count <= 64 ? _others.Count + 1 : 0];
        var count = 0;
        foreach (var heard in _others.Values)
        {
            if (heard.IsRemembered(now) && count < said.Length - 1)
            {
                said[count++] = heard.Ahead;
            }
        }

        if (count == 0)
        {
            return null;
        }

        said[count++] = wall;
        said[..count].Sort();
        var earlier = said[(count - 1) / 2];
var later = said[count / 2];
        return Math.Clamp(BreakTie(earlier, later, now), earlier, later);
    }

    /// <summary>Decides between the two clocks in the middle.</summary>
    private long BreakTie(long earlier, long later, long now)
    {
        if (_told is { } told && (told.IsRemembered(now) || !_isConfirmed))
        {
            return told.Ahead;
        }

        if (_isConfirmed || later - earlier <= _limit)
        {
            return _ahead;
        }

        // There is no evidence for either clock. History never goes back, so a time that is too early does less harm.
        return History().UtcTicks - now - earlier > _limit ? later : earlier;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Heard(long Ahead, long At)
    {
        public bool IsRemembered(long now) => now - At <= Remembered.Ticks;
    }
}
