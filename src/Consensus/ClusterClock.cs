using System.Runtime.InteropServices;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The time that history is given. It is this machine's wall clock, as long as that goes as the steady clock does and stands where most
/// other nodes' do. A jump is not followed before it has lasted: the log's time never goes back, so a leader that was ahead for seconds
/// would end history, finished requests and every later start. That the others jumped too says little: they may be on the same machine.
/// <para>
/// All clocks are kept as what they are ahead of this machine's steady one. Everything but the time of day is the wall clock's own.
/// </para>
/// </summary>
/// <param name="own">This machine's clocks.</param>
/// <param name="limit">How far the clocks of two nodes may differ.</param>
public sealed class ClusterClock(TimeProvider own, TimeSpan limit) : TimeProvider
{
    /// <summary>How long another node's clock counts after it was heard.</summary>
    internal static readonly TimeSpan Remembered = TimeSpan.FromMinutes(5);

    /// <summary>How long clocks that jumped must stand by it: those of machines that were paused do.</summary>
    internal static readonly TimeSpan Settled = TimeSpan.FromMinutes(10);

    /// <summary>A small difference is made up for in so many times its length.</summary>
    private const int Slowness = 10;

    /// <summary>A wall clock this near to the median counts itself, since hearing the others is less exact.</summary>
    private const long Close = 250 * TimeSpan.TicksPerMillisecond;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, Heard> _others = new(StringComparer.Ordinal);
    private readonly long _limit = limit.Ticks;
    private long _ahead = AheadOf(own, out _);
    private long _readAt = Steady(own);
    private (long Ahead, long Since)? _jump;
    private long _slept;

    // The lowest that the time was since Advanced was last raised.
    private long _lowest = long.MaxValue;

    // Whether two wall clocks ever agreed with the time that counts. Before that it may have been wrong from the start.
    private bool _isConfirmed;

    // The confirmed time that another node told last. A follower hears only the leader, which hears all.
    private Heard? _told;

    /// <summary>The time was set forward by more than a second, so what was counted to a time of day is late.</summary>
    public event EventHandler? Advanced;

    /// <inheritdoc/>
    public override long TimestampFrequency => own.TimestampFrequency;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => own.LocalTimeZone;

    /// <summary>This machine's wall clock, right or wrong.</summary>
    public DateTimeOffset Wall => own.GetUtcNow();

    /// <summary>The time to which history has come: whoever leads has gone on while this machine slept.</summary>
    internal Func<DateTimeOffset> History { private get; init; } = static () => DateTimeOffset.MinValue;

    /// <summary>For how long this machine was suspended so far, in which the steady clock stands still.</summary>
    internal Func<TimeSpan> Slept { private get; init; } = static () => TimeSpan.Zero;

    /// <summary>How far the wall clock is ahead of the time that counts.</summary>
    public TimeSpan Error => Wall - GetUtcNow();

    /// <summary>The time that counts, if two wall clocks have agreed with it.</summary>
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

    /// <summary>Takes note of another node's clock.</summary>
    /// <param name="node">Its name.</param>
    /// <param name="clock">What its wall clock said, some time between the question and now.</param>
    /// <param name="askedAt">When it was asked: a <see cref="GetTimestamp"/>.</param>
    /// <param name="confirmed">Its <see cref="Confirmed"/> time; null when it told none.</param>
    /// <returns>How far its clock is ahead of the time that counts here.</returns>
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

        // As near to this node's time as the answer's way allows.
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

    /// <summary>Whether it is this machine's steady clock that stood still: by what the system says, or by the others' history.</summary>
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

    /// <summary>The median of the nodes' wall clocks. Null when nobody was heard lately.</summary>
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
        var (earlier, later) = (said[(count - 1) / 2], said[count / 2]);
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

        // Nothing speaks for either clock. History never goes back, so a time that is too early does less harm.
        return History().UtcTicks - now - earlier > _limit ? later : earlier;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Heard(long Ahead, long At)
    {
        public bool IsRemembered(long now) => now - At <= Remembered.Ticks;
    }
}
