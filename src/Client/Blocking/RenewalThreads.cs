namespace RaftCluster.Client;

/// <summary>
/// A system clock whose timers fire on the client's dedicated threads. Lease renewals make blocking calls on those
/// threads, so an application that starves its thread pool keeps its leases. Timers fire only once. Threads start on
/// demand and exit when idle.
/// </summary>
/// <remarks>
/// All timers are in one set, sorted by their due times. Idle threads wait for the earliest one. The thread that takes
/// a timer runs its callback, and first makes sure that another thread waits for the next timer.
/// </remarks>
internal sealed class RenewalThreads : TimeProvider
{
    /// <summary>
    /// Each renewal that waits for a node occupies a thread. The last thread never blocks: it starts the remaining
    /// renewals asynchronously, so this limit does not limit the number of leases.
    /// </summary>
    internal const int MaximumThreads = 64;

    /// <summary>
    /// The last free thread fires a timer this much later than it is due. Another thread may become free meanwhile and
    /// take it, so that a short burst of renewals does not depend on the thread pool.
    /// </summary>
    private static readonly TimeSpan _maximumDelay = TimeSpan.FromMilliseconds(200);

    private static readonly TimeSpan _idleTimeout = TimeSpan.FromSeconds(10);

    private readonly object _gate = new();
    private readonly SortedSet<Timer> _due = new(
        Comparer<Timer>.Create(static (one, other) => (one.DueAt, one.Number).CompareTo((other.DueAt, other.Number)))
    );

    // Numbers the timers, so that two with the same due time stay distinct in the set.
    private long _lastTimerNumber;
    private int _threads;
    private int _idleThreads;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, Interlocked.Increment(ref _lastTimerNumber), () => callback(state));
        _ = timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>
    /// Sets when a timer fires, which is never for an infinite time. Returns false if it is disposed.
    /// </summary>
    private bool Schedule(Timer timer, TimeSpan dueTime, bool disposes)
    {
        lock (_gate)
        {
            _ = _due.Remove(timer);
            timer.IsDisposed |= disposes;
            if (timer.IsDisposed || dueTime == Timeout.InfiniteTimeSpan)
            {
                return !timer.IsDisposed;
            }

            timer.DueAt = GetTimestamp() + (long)(dueTime.TotalSeconds * TimestampFrequency);
            _ = _due.Add(timer);
            // The timer is due before all others, so wake a thread to shorten its wait.
            if (_due.Min == timer)
            {
                Monitor.Pulse(_gate);
            }

            EnsureIdleThread();
            return true;
        }
    }

    private void EnsureIdleThread()
    {
        if (_idleThreads == 0 && _due.Count > 0 && _threads < MaximumThreads)
        {
            new Thread(Work) { IsBackground = true, Name = "RaftCluster renewal" }.UnsafeStart();
            _threads++;
            _idleThreads++;
        }
    }

    private void Work()
    {
        while (WaitForDueTimer(out var isLastThread) is { } timer)
        {
            // The last free thread must stay free for other timers, so its renewal uses asynchronous I/O.
            BlockingCalls.IsEnabled = !isLastThread;
            timer.Fire();
            lock (_gate)
            {
                _idleThreads++;
            }
        }
    }

    /// <summary>Waits for the earliest timer. The last thread is the only idle one, when no more may start.</summary>
    /// <returns>The next timer, once it is due; null when this thread is to end.</returns>
    private Timer? WaitForDueTimer(out bool isLastThread)
    {
        var idleSince = GetTimestamp();
        lock (_gate)
        {
            while (true)
            {
                var first = _due.Min;
                var wait = first is null ? _idleTimeout : GetElapsedTime(GetTimestamp(), first.DueAt);
                isLastThread = _idleThreads == 1 && _threads == MaximumThreads;
                if (isLastThread)
                {
                    wait += _maximumDelay;
                }

                // Take the due timer, and have another thread wait for the next one.
                if (wait <= TimeSpan.Zero)
                {
                    _ = _due.Remove(first!);
                    _idleThreads--;
                    EnsureIdleThread();
                    Monitor.Pulse(_gate);
                    return first;
                }

                // End after a long idle time, unless this is the only thread that waits for a pending timer.
                if (GetElapsedTime(idleSince) >= _idleTimeout && (first is null || _idleThreads > 1))
                {
                    _idleThreads--;
                    _threads--;
                    Monitor.Pulse(_gate);
                    return null;
                }

                // One more millisecond keeps the cast from rounding down, which would wake the thread too early.
                _ = Monitor.Wait(_gate, (int)Math.Min(wait.TotalMilliseconds + 1, _idleTimeout.TotalMilliseconds));
            }
        }
    }

    private sealed class Timer(RenewalThreads threads, long number, Action fire) : ITimer
    {
        internal long Number => number;

        internal Action Fire => fire;

        internal long DueAt { get; set; }

        internal bool IsDisposed { get; set; }

        public bool Change(TimeSpan dueTime, TimeSpan period) => threads.Schedule(this, dueTime, disposes: false);

        public void Dispose() => _ = threads.Schedule(this, Timeout.InfiniteTimeSpan, disposes: true);

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
