namespace RaftCluster.Tests.Simulation;

/// <summary>The clock and the timers of one simulated process. They stand still in a pause, and end with it.</summary>
/// <param name="world">The virtual time.</param>
/// <param name="skew">How far the machine's time of day is ahead.</param>
internal sealed class ProcessTime(World world, TimeSpan skew) : TimeProvider
{
    private static readonly DateTimeOffset _start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

#if CHAOS
    /// <summary>The time of day of the process that has had the last event, in microseconds since 1970.</summary>
    public static long Current { get; private set; }
#endif
    public bool HasEnded { get; set; }

    public TimeSpan PausedUntil { get; set; }

    public bool IsRunning => !HasEnded && PausedUntil <= world.Now;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <summary>The product takes a timestamp of 0 for none.</summary>
    public override long GetTimestamp() => TimeSpan.TicksPerDay + world.Now.Ticks;

    public override DateTimeOffset GetUtcNow() => _start + world.Now + skew;

    /// <summary>Has something happen in the process.</summary>
    public void After(TimeSpan delay, Action happen) =>
        world.After(
            delay,
            () =>
            {
                if (IsRunning)
                {
#if CHAOS
                    Current = (GetUtcNow() - DateTimeOffset.UnixEpoch).Ticks / TimeSpan.TicksPerMicrosecond;
#endif
                    happen();
                }
                else if (!HasEnded)
                {
                    After(PausedUntil - world.Now + world.Between(0.01, 1), happen);
                }
            }
        );

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, () => callback(state));
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class Timer(ProcessTime time, Action fire) : ITimer
    {
        private int _setting;

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            var setting = ++_setting;
            if (dueTime != Timeout.InfiniteTimeSpan)
            {
                time.After(dueTime, () => Fire(setting, period));
            }

            return true;
        }

        public void Dispose() => _setting++;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void Fire(int setting, TimeSpan period)
        {
            if (setting == _setting)
            {
                Change(period > TimeSpan.Zero ? period : Timeout.InfiniteTimeSpan, period);
                fire();
            }
        }
    }
}
