using System.Runtime.CompilerServices;
using Microsoft.Extensions.Time.Testing;

namespace RaftCluster.Tests;

/// <summary>
/// The clock of the nodes that a test runs in its own process. It follows the machine's clock in small steps, and
/// leaves out the time in which the process stood still. So a stalled machine ends no lease and no time limit.
/// </summary>
/// <remarks>
/// It never jumps to the next timer by itself. Work in a socket, in RocksDB or in the thread pool's queue is invisible
/// to it, so it can't tell nodes that are idle from nodes that are slow. A test that knows it calls
/// <see cref="FakeTimeProvider.Advance"/>.
/// </remarks>
internal sealed class TestClock : FakeTimeProvider
{
    /// <summary>The most that one step counts, however long it took.</summary>
    public static readonly TimeSpan MaxStep = TimeSpan.FromMilliseconds(25);

    private static readonly TimeSpan _stepInterval = TimeSpan.FromMilliseconds(4);
    private static readonly ConditionalWeakTable<object, TestClock> _ofTests = [];

    private readonly Lock _gate = new();
    private readonly TimeProvider _machine;
    private long _steppedAt;

    /// <param name="machine">The clock that it follows.</param>
    public TestClock(TimeProvider machine)
        : base(machine.GetUtcNow())
    {
        _machine = machine;
        _steppedAt = machine.GetTimestamp();
    }

    /// <summary>The clock of the running test, which all of its nodes and sites share.</summary>
    public static TestClock Current =>
        _ofTests.GetValue((object?)TestContext.Current.Test ?? TestContext.Current, static _ => new(System));

    /// <summary>Keeps the clock going until the result is disposed of. Otherwise only its use moves it.</summary>
    public IDisposable Run() => _machine.CreateTimer(_ => Step(), state: null, _stepInterval, _stepInterval);

    // Each reading takes a step, because the rule "newest" needs a later time for a later write.
    public override DateTimeOffset GetUtcNow()
    {
        lock (_gate)
        {
            Step();
            return base.GetUtcNow();
        }
    }

    public override long GetTimestamp() => GetUtcNow().UtcTicks;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new PooledTimer(this, base.CreateTimer, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private void Step()
    {
        lock (_gate)
        {
            var now = _machine.GetTimestamp();
            var elapsed = _machine.GetElapsedTime(_steppedAt, now);
            _steppedAt = now;
            Advance(elapsed < MaxStep ? elapsed : MaxStep);
        }
    }

    /// <summary>
    /// A fake timer whose callback runs on the thread pool, as a real one's does. <see cref="FakeTimeProvider"/> would
    /// run it on any thread that reads the clock or sets a timer, and so inside the locks of that thread.
    /// </summary>
    private sealed class PooledTimer : ITimer
    {
        private static readonly TimeSpan _never = Timeout.InfiniteTimeSpan;

        private readonly TestClock _clock;
        private readonly ITimer _fake;
        private readonly ITimer _runner;

        public PooledTimer(
            TestClock clock,
            Func<TimerCallback, object?, TimeSpan, TimeSpan, ITimer> createFake,
            TimerCallback callback,
            object? state
        )
        {
            _clock = clock;
            _runner = System.CreateTimer(callback, state, _never, _never);
            _fake = createFake(_ => _runner.Change(TimeSpan.Zero, _never), null, _never, _never);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_clock._gate)
            {
                // The step comes first, so that time which has passed already does not count for the new timer.
                _clock.Step();
                return _runner.Change(_never, _never) && _fake.Change(dueTime, period);
            }
        }

        public void Dispose()
        {
            lock (_clock._gate)
            {
                _fake.Dispose();
                _runner.Dispose();
            }
        }

        public ValueTask DisposeAsync()
        {
            lock (_clock._gate)
            {
                _fake.Dispose();
                return _runner.DisposeAsync();
            }
        }
    }
}
