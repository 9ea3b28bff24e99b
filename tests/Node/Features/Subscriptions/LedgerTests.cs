using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>The rules of claims, retries and batches, on a clock that the test moves.</summary>
public sealed class LedgerTests
{
    private static readonly PushTarget _push = new(new Uri("https://a.example"), [], TimeSpan.FromSeconds(1), 1, 10);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Claim_runs_out_unless_it_is_extended()
    {
        var ledger = Filled(new(), 1);
        var (claim, _) = ledger.Claim(1);
        Pass(ledger, 29);
        Assert.Equal(1, ledger.Extend(claim));
        Pass(ledger, 29);
        Assert.False(ledger.HasReady);

        Pass(ledger, 1);

        Assert.Equal(1, Assert.Single(ledger.Claim(1).Events).Attempts);
        Assert.Equal(0, ledger.Extend(claim));
        Assert.NotNull(ledger.Settle(claim, [new WorkerVerdict(new EventPosition(1, 0), IsDone: true)], out _));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Tenth_failure_makes_a_dead_letter_or_stops_the_key(bool stops)
    {
        var definition = new SubscriptionDefinition { Push = _push, StopsOnFailure = stops };
        var ledger = Filled(definition, 1);
        foreach (var pause in definition.Retries)
        {
            ledger.Report(ledger.Claim(1).Claim, new DeliveryOutcome.Failed("status 500"));
            Pass(ledger, pause.TotalSeconds * 0.99);
            Assert.False(ledger.HasReady);
            Pass(ledger, pause.TotalSeconds * 0.12);
        }

        ledger.Report(ledger.Claim(1).Claim, new DeliveryOutcome.Failed("status 500"));
        Pass(ledger, 1e6);

        Assert.Equal((10, false, stops ? 0 : 1), (ledger.Failed, ledger.HasReady, ledger.PendingDeadLetters.Count()));
        ledger.Resume();
        Assert.Equal(stops, ledger.HasReady);
    }

    [Fact]
    public void Event_that_ends_each_worker_becomes_a_dead_letter_alone()
    {
        var ledger = Filled(new() { Retries = [TimeSpan.FromSeconds(1)] }, 1, 2, 3);
        var done = new List<long>();
        for (var takes = 0; takes < 10 && ledger.Claim(100) is (var claim, [_, ..] events); takes++)
        {
            if (events.Exists(one => one.Position.Revision == 2))
            {
                Pass(ledger, 30);
                continue;
            }

            Assert.Null(
                ledger.Settle(claim, events.ConvertAll(one => new WorkerVerdict(one.Position, IsDone: true)), out _)
            );
            done.AddRange(events.Select(one => one.Position.Revision));
        }

        Assert.Equal([1L, 3L], done);
        Assert.Equal(2, Assert.Single(ledger.PendingDeadLetters).Position.Revision);
    }

    [Fact]
    public void Short_retry_after_does_not_end_an_event_before_its_schedule_would()
    {
        var ledger = Filled(new() { Push = _push, Retries = [TimeSpan.FromSeconds(20), TimeSpan.FromSeconds(40)] }, 1);
        var busy = new DeliveryOutcome.Failed("status 500", TimeSpan.FromSeconds(1)) { Status = 500 };
        for (var second = 0; second <= 60; second++)
        {
            Assert.True(ledger.HasReady);
            ledger.Report(ledger.Claim(1).Claim, busy);
            Pass(ledger, 1);
        }

        Assert.Equal((1, 61), (ledger.PendingDeadLetters.Count(), ledger.Failed));
    }

    [Theory]
    [InlineData(429)]
    [InlineData(500)]
    [InlineData(503)]
    public void Retry_after_leaves_the_whole_schedule_to_other_failures(int status)
    {
        var ledger = Filled(new() { Push = _push }, 1);
        for (var attempt = 0; attempt < 20; attempt++)
        {
            ledger.Report(ledger.Claim(1).Claim, Refusal(status, seconds: 1));
            Pass(ledger, 4);
        }

        ledger.Report(ledger.Claim(1).Claim, Refusal(502));
        Pass(ledger, 6);

        Assert.Equal((21, 1), (ledger.Failed, Assert.Single(ledger.Claim(1).Events).Attempts));
    }

    [Theory]
    [InlineData(60)]
    [InlineData(null)]
    public void Rate_limit_pauses_all_keys_and_keeps_the_batch_whole(int? seconds)
    {
        var ledger = Filled(new() { Push = _push, Retries = [] }, 1, 1, 2, 3);

        ledger.Report(ledger.Claim(3).Claim, Refusal(429, seconds));

        Pass(ledger, (seconds ?? 1) - 0.1);
        Assert.False(ledger.HasReady);
        Pass(ledger, 0.2);
        Assert.Equal(4, ledger.Claim(10).Events.Count);
        Assert.Empty(ledger.PendingDeadLetters);
    }

    [Fact]
    public void Key_that_alone_meets_a_rate_limit_lets_the_others_pass()
    {
        var ledger = Filled(new() { Push = _push }, 1, 2, 3);
        for (var step = 0; step < 50; step++)
        {
            if (ledger.Claim(1) is (var claim, [var only]))
            {
                ledger.Report(claim, only.Position.Revision == 1 ? Refusal(429, 1) : new DeliveryOutcome.Delivered());
            }

            Pass(ledger, 0.1);
        }

        Assert.Equal(2, ledger.Delivered);
    }

    [Fact]
    public void Failed_batch_is_sent_singly_and_gone_pauses()
    {
        var ledger = Filled(new() { Push = _push, Retries = [] }, 1, 1, 2);
        var (claim, events) = ledger.Claim(10);
        Assert.Equal(3, events.Count);

        ledger.Report(claim, new DeliveryOutcome.Failed("status 400"));

        Assert.Empty(ledger.PendingDeadLetters);
        (claim, events) = ledger.Claim(10);
        Assert.Equal(1, Assert.Single(events).Position.Revision);
        ledger.Report(claim, new DeliveryOutcome.Gone("status 410"));
        Assert.Equal(("status 410", false, 1), (ledger.PauseReason, ledger.HasReady, events[0].Attempts));
    }

    [Theory]
    [InlineData(10, EventWindow.MaxEvents)]
    [InlineData(1 << 20, 8)]
    public void Window_is_full_by_events_or_by_bytes(int keyLength, int most)
    {
        var window = Filled(new()).Window;
        var facts = new EventMetadata(0, "insert", "kv", new byte[keyLength], null, Lane: 1);
        var count = 0;
        while (!window.IsFull)
        {
            window.Add(new EventPosition(++count, 0), facts);
        }

        Assert.Equal(most, count);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Any_order_of_verdicts_and_leaders_delivers_each_key_in_order(int seed)
    {
        var (random, definition) = (new Random(seed), new SubscriptionDefinition { StopsOnFailure = true });
        var lanes = Enumerable.Range(0, 300).Select(_ => (ulong)random.Next(12)).ToArray();
        var (ledger, done) = (Filled(definition, lanes), new List<long>());
        var held = new List<(long Claim, EventPosition Place)>();
        var saved = new SavedProgress(ledger);
        for (var steps = 0; done.Count < lanes.Length; steps++)
        {
            Assert.InRange(steps, 0, 100_000);
            var (claim, events) = ledger.Claim(random.Next(1, 4));
            held.AddRange(events.Select(one => (claim, one.Position)));
            Assert.Distinct(held.Select(one => lanes[one.Place.Revision - 1]));
            if (held.Count > 0 && held[random.Next(held.Count)] is var chosen && held.Remove(chosen))
            {
                var verdict = new WorkerVerdict(chosen.Place, IsDone: random.Next(3) > 0, TimeSpan.Zero);
                Assert.Null(ledger.Settle(chosen.Claim, [verdict], out _));
                done.AddRange(verdict.IsDone ? [chosen.Place.Revision] : []);
            }

            saved.Save();
            if (random.Next(10) == 0)
            {
                ledger = Filled(definition, saved.Read(), lanes);
                saved = new SavedProgress(ledger);
                ledger.Resume();
            }
        }

        Assert.Distinct(done);
        Assert.All(done.GroupBy(revision => lanes[revision - 1]), lane => Assert.Equal(lane.Order(), lane));
        Assert.Equal(lanes.Length + 1, ledger.Window.Next);
    }

    [Fact]
    public void Reader_of_a_backlog_is_woken_once_for_a_thousand_single_jobs()
    {
        using var budget = new WindowBudget(new MemoryBudget("windows", 1 << 20));
        var lanes = Enumerable.Range(0, 2000).Select(static lane => (ulong)lane).ToArray();
        var shared = new SharedLedger(Filled(new(), lanes), budget);
        Assert.False(shared.HasCapacityToRead());
        var woken = shared.ReadNeeded.Next;

        for (var taken = 0; taken < 1000; taken++)
        {
            Assert.False(woken.IsCompleted);
            Assert.Single(shared.Change(static ledger => ledger.Claim(1)).Events);
        }

        Assert.True(woken.IsCompleted);
    }

    private static DeliveryOutcome.Failed Refusal(int status, int? seconds = null) =>
        new($"status {status}", seconds * TimeSpan.FromSeconds(1)) { Status = status };

    private Ledger Filled(SubscriptionDefinition definition, params ulong[] lanes) =>
        Filled(definition, new SubscriptionProgress(1, new EventPosition(1, 0)), lanes);

    /// <summary>A ledger that has read one event for each lane, from revision 1 on.</summary>
    private Ledger Filled(SubscriptionDefinition definition, SubscriptionProgress saved, ulong[] lanes)
    {
        var ledger = new Ledger(definition, saved, _time);
        foreach (var (at, lane) in lanes.Index())
        {
            ledger.Window.Add(new EventPosition(at + 1, 0), new EventMetadata(0, "insert", "kv", [], null, lane));
        }

        ledger.Window.ReadUpTo(new EventPosition(lanes.Length + 1, 0));
        return ledger;
    }

    private void Pass(Ledger ledger, double seconds)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        ledger.Advance();
    }
}
