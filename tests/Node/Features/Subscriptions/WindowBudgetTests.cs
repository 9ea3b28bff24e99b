using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>
/// The windows of all subscriptions share one budget, and none of them loses or reorders an event for it.
/// </summary>
public sealed class WindowBudgetTests
{
    private static readonly SubscriptionProgress _start = new(1, new EventPosition(1, 0));

    private readonly MemoryBudget _pool = new("windows", 16 << 20);

    [Theory]
    [InlineData(10, false)]
    [InlineData(10, true)]
    [InlineData(100_000, false)]
    public void All_windows_stay_in_the_budget_and_the_last_one_gets_events(int keyLength, bool haveConsumers)
    {
        for (var count = 1; count < SubscriptionManager.MaxSubscriptions; count++)
        {
            _ = Fill(Window(_start, haveConsumers), keyLength);
        }

        Assert.InRange(Fill(Window(_start, hasConsumers: true), keyLength: 10), 20, EventWindow.MaxEvents);
        Assert.InRange(_pool.Used, 0, _pool.Maximum);
    }

    [Fact]
    public void Windows_without_workers_leave_a_long_window_to_one_with_workers()
    {
        for (var count = 0; count < 20; count++)
        {
            _ = Fill(Window(_start, hasConsumers: false), keyLength: 10);
        }

        Assert.InRange(Fill(Window(_start, hasConsumers: true), keyLength: 10), 1000, EventWindow.MaxEvents);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(10_000)]
    public void Saved_events_beyond_the_budget_stay_in_the_change_log(int keyLength)
    {
        const int Count = 2000;
        var saved = new SubscriptionProgress(1, new EventPosition(Count + 1, 0))
        {
            Open =
            [
                .. Enumerable.Range(1, Count).Select(at => new OpenEvent(new(at, 0), 1, 0, 0, 0, IsDeadLetter: false)),
            ],
        };

        var windows = Enumerable
            .Range(0, SubscriptionManager.MaxSubscriptions)
            .Select(_ => Window(saved, true))
            .ToList();
        windows.ForEach(window => Fill(window, keyLength, last: Count));

        Assert.InRange(_pool.Used, 0, 2 * _pool.Maximum);
        Assert.Contains(windows, window => window.HasDiscardedProgress);
        Assert.All(
            windows,
            window =>
            {
                var progress = window
                    .TakeDelta(1, isSnapshot: true, new HashSet<PendingEvent>(), keepsLettersOpen: false)
                    .ToProgress();
                Assert.Equal((true, progress.Reached.Revision - 1), (window.IsLoaded, progress.Open.Length + 0L));
                Assert.NotEqual(0, window.Lanes.Ready);
            }
        );
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Parked_lanes_deliver_each_event_once_and_in_order_across_leaders(int seed)
    {
        var (random, time, definition) = (new Random(seed), new FakeTimeProvider(), new SubscriptionDefinition());
        var lanes = Enumerable.Range(0, 1500).Select(_ => (ulong)Math.Max(0, random.Next(-10, 10))).ToArray();
        var pool = new MemoryBudget("windows", 128 << 10);
        var budget = new WindowBudget(pool);
        var ledger = new Ledger(definition, _start, time, budget);
        var saved = new SavedProgress(ledger);
        var (done, parkings) = (new List<long>(), 0);
        for (var steps = 0; done.Count < lanes.Length; steps++)
        {
            Assert.InRange(steps, 0, 100_000);
            ledger.RecordWorker();
            Read(ledger.Window, lanes, random.Next(1, 60));
            ledger.Window.ParkBlockedLanes();
            parkings += ledger.Window.Parked.Count;

            // Lane 0 has half of all events, and fails until every other lane is through.
            var isHealed = done.Count >= lanes.Count(lane => lane != 0);
            var (claim, events) = ledger.Claim(10);
            var verdicts = events.ConvertAll(one => new WorkerVerdict(
                one.Position,
                IsDone: (isHealed || one.Metadata!.Lane != 0) && random.Next(10) > 0,
                TimeSpan.Zero
            ));
            Assert.Null(ledger.Settle(claim, verdicts, out _));
            done.AddRange(verdicts.Where(one => one.IsDone).Select(one => one.Position.Revision));
            events.ForEach(one => one.Attempts = Math.Min(one.Attempts, 1));
            saved.Save();
            if (random.Next(20) == 0)
            {
                budget.Dispose();
                budget = new WindowBudget(pool);
                ledger = new Ledger(definition, saved.Read(), time, budget);
                saved = new SavedProgress(ledger);
            }
        }

        budget.Dispose();
        Assert.NotEqual(0, parkings);
        Assert.Distinct(done);
        Assert.All(done.GroupBy(revision => lanes[revision - 1]), lane => Assert.Equal(lane.Order(), lane));
        Assert.Equal(0, pool.Used);
    }

    [Fact]
    public void Failing_keys_use_spare_memory_and_then_report_the_block()
    {
        var pool = new MemoryBudget("windows", 64 << 20);
        var ledger = new Ledger(new SubscriptionDefinition(), _start, new FakeTimeProvider(), new WindowBudget(pool));
        ledger.RecordWorker();
        var failed = 0;
        while (!ledger.Window.IsFull)
        {
            Assert.Null(ledger.BlockReason);
            var position = new EventPosition(++failed, 0);
            ledger.Window.Add(position, FactsOf((ulong)failed, keyLength: 1000));
            Assert.Null(ledger.Settle(ledger.Claim(1).Claim, [new WorkerVerdict(position, IsDone: false)], out _));
        }

        Assert.InRange(failed, EventWindow.MaxEvents + 1, EventWindow.MaxWaitingKeys);
        Assert.InRange(pool.Used, 0, pool.Maximum / 2);
        ledger.Window.ParkBlockedLanes();
        Assert.NotNull(ledger.BlockReason);
        ledger.Resume();
        Assert.Null(ledger.BlockReason);
        Assert.Equal(0, ledger.Window.Lanes.WaitingKeyBytes);
    }

    [Fact]
    public void Many_failing_keys_are_parked_and_do_not_block()
    {
        const int Keys = 20_000;
        var budget = new WindowBudget(new MemoryBudget("windows", 1 << 30));
        var ledger = new Ledger(new SubscriptionDefinition(), _start, new FakeTimeProvider(), budget);
        ledger.RecordWorker();
        for (var key = 1; key <= Keys; key++)
        {
            var position = new EventPosition(key, 0);
            ledger.Window.Add(position, FactsOf((ulong)key, keyLength: 1));
            Assert.Null(ledger.Settle(ledger.Claim(1).Claim, [new WorkerVerdict(position, IsDone: false)], out _));
        }

        for (var key = 1; key <= Keys; key++)
        {
            ledger.Window.Add(new EventPosition(Keys + key, 0), FactsOf((ulong)key, keyLength: 1));
            if (ledger.Window.IsFull)
            {
                Assert.Null(ledger.BlockReason);
                ledger.Window.ParkBlockedLanes();
            }
        }

        Assert.Equal((Keys, false), (ledger.Window.Parked.Count, ledger.BlockReason is not null));
    }

    [Fact]
    public void Parked_lanes_that_fill_the_pool_can_still_be_read()
    {
        var saved = new SubscriptionProgress(1, new EventPosition(9, 0))
        {
            Parked = [.. Enumerable.Range(0, 1000).Select(lane => new ParkedLane((ulong)lane, new(3, 0)))],
        };
        var window = new EventWindow(saved, laneRule: 0, new WindowBudget(new MemoryBudget("windows", 128 << 10)))
        {
            HasConsumers = true,
        };

        Read(window, new ulong[8], slice: 2);

        Assert.Equal(2, window.Lanes.ChangesOf(0));
    }

    [Fact]
    public void Lanes_that_were_parked_under_another_order_are_read_again()
    {
        var saved = new SubscriptionProgress(1, new EventPosition(9, 0)) { Parked = [new(7, new(3, 0))], LaneRule = 1 };

        var window = new EventWindow(saved, laneRule: 2, budget: null);

        Assert.Equal((new EventPosition(3, 0), 0), (window.NextNeeded, window.Parked.Count));
    }

    /// <summary>Reads a slice for the parked lanes, and one for all.</summary>
    internal static void Read(EventWindow window, ulong[] lanes, int slice)
    {
        _ = window.Parked.IsRefilling ? null : window.BeginRefill();
        for (var left = slice; left > 0 && window is { IsFull: false, Parked.IsRefilling: true }; left--)
        {
            var place = window.Parked.Reached;
            window.Refill(place, FactsOf(lanes[place.Revision - 1], keyLength: 0));
            window.RefilledUpTo(new EventPosition(place.Revision + 1, 0));
        }

        for (var left = slice; left > 0 && !window.IsFull && window.NextNeeded.Revision <= lanes.Length; left--)
        {
            var place = window.NextNeeded;
            window.Add(place, FactsOf(lanes[place.Revision - 1], keyLength: 0));
            window.ReadUpTo(new EventPosition(place.Revision + 1, 0));
        }
    }

    private static EventMetadata FactsOf(ulong lane, int keyLength) =>
        new(0, "insert", "kv", new byte[keyLength], null, lane);

    /// <summary>Reads events of one key until the window is full, and tells how many.</summary>
    private static int Fill(EventWindow window, int keyLength, int last = int.MaxValue)
    {
        var (facts, count) = (FactsOf(1, keyLength), 0);
        while (!window.IsFull && count < last)
        {
            window.Add(new EventPosition(++count, 0), facts);
            window.ReadUpTo(new EventPosition(count + 1, 0));
        }

        return count;
    }

    private EventWindow Window(SubscriptionProgress saved, bool hasConsumers) =>
        new(saved, laneRule: 0, new WindowBudget(_pool)) { HasConsumers = hasConsumers };
}
