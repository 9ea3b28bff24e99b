using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine.Subscriptions;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Deltas add up to the whole progress, and cost what has changed.</summary>
public sealed class ProgressWriterTests
{
    private const int Others = 2000;
    private const int Jobs = 2000;

    private static readonly SubscriptionProgress _start = new(1, new EventPosition(1, 0));
    private static readonly PushTarget _push = new(new Uri("https://a.example"), [], TimeSpan.FromSeconds(1), 1, 10);
    private static readonly TimeSpan _hour = TimeSpan.FromHours(1);

    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(1, false, false)]
    [InlineData(2, true, false)]
    [InlineData(3, false, true)]
    [InlineData(4, true, true)]
    public void Deltas_add_up_to_a_snapshot_after_any_steps(int seed, bool stops, bool isPush)
    {
        var random = new Random(seed);
        var definition = new SubscriptionDefinition
        {
            Push = isPush ? _push : null,
            StopsOnFailure = stops,
            // The clock moves in steps of 5 s, so the jitter of these pauses does not change a run.
            Retries = [TimeSpan.FromSeconds(18), TimeSpan.FromSeconds(36)],
        };
        var lanes = Enumerable.Range(0, 5000).Select(_ => (ulong)random.Next(40)).ToArray();
        using var budget = new WindowBudget(new MemoryBudget("windows", 256 << 10));
        var ledger = new Ledger(definition, _start, _time, budget);
        var saved = new SavedProgress(ledger);
        List<(long Claim, List<PendingEvent> Events)> claims = [];
        List<(EventPosition, EventMetadata)> letters = [];
        var refills = 0;
        for (var step = 0; step < 2000; step++)
        {
            ledger.RecordWorker();
            WindowBudgetTests.Read(ledger.Window, lanes, random.Next(1, 20));
            refills += ledger.Window.Parked.IsRefilling ? 1 : 0;
            claims.Add(ledger.Claim(random.Next(1, 4)));
            if (claims.Count > 5 && random.Next(claims.Count) is var at)
            {
                Answer(ledger, claims[at].Claim, claims[at].Events, random, isPush);
                claims.RemoveAt(at);
            }

            Disturb(ledger, letters, random);
            HashSet<PendingEvent> becoming = [.. ledger.PendingDeadLetters.Take(random.Next(3))];
            if (random.Next(50) == 0)
            {
                saved.Save(becoming, isApplied: random.Next(2) == 0, isConfirmed: false);
                continue;
            }

            saved.Save(becoming);
            var whole = ProgressDelta.Merge([ledger.TakeDelta(isSnapshot: true, becoming)]).ToProgress();
            Assert.Equal(whole.ToArray(), saved.Read().ToArray());
            letters.AddRange(becoming.Select(one => (one.Position, one.Metadata!)));
            ledger.OnDeadLettersWritten(becoming);
            saved.Save();
            Assert.Equal(ledger.Window.Next, saved.Read().Next);
        }

        Assert.NotEqual(0, refills);
        Assert.NotEqual(0, ledger.DeadLettered);
        Assert.InRange(saved.Snapshots, 1, 1000);
    }

    [Theory]
    [InlineData("retries", "done")]
    [InlineData("retries", "fails once")]
    [InlineData("retries", "push")]
    [InlineData("claims", "done")]
    [InlineData("parked lanes", "done")]
    [InlineData("refilling lanes", "done")]
    public void Job_beside_many_others_saves_at_most_twice_as_much(string others, string job) =>
        Assert.InRange(BytesOfJobs(Others, others, job), 1, 2 * BytesOfJobs(0, others, job));

    [Fact]
    public void Claims_run_out_in_the_order_of_their_last_renewal()
    {
        var ledger = new Ledger(new SubscriptionDefinition(), _start, _time);
        var claims = Enumerable.Range(0, 3).Select(_ => AddAndClaim(ledger).Claim).ToList();
        _time.Advance(TimeSpan.FromSeconds(20));
        _ = ledger.Extend(claims[0]);
        _time.Advance(TimeSpan.FromSeconds(20));

        ledger.Advance();

        Assert.Equal([1, 0, 0], claims.Select(ledger.Extend));
    }

    [Fact]
    public void Delta_has_the_bytes_that_it_always_had()
    {
        var changed = new SubscriptionProgress(7, new EventPosition(300, 2))
        {
            RowsAt = 5,
            LastClaim = 200,
            FailingSince = 1_700_000_000_000,
            Pause = "why",
            LaneRule = 9,
            Parked = [new(11, new(250, 1)), new(12, new(260, 0))],
            Open = [new(new(240, 0), 2, 1_700_000_060_000, 0, 199, false), new(new(245, 3), 0, 0, 200, 0, true)],
        };
        var delta = new ProgressDelta(changed)
        {
            Closed = [new(230, 1)],
            Unparked = [10],
            Refilling = [11],
            RefilledUpTo = new(255, 0),
        };

        Golden.Matches("progress-3", delta.ToArray());
        Assert.Equal(delta.ToArray(), ProgressDelta.Read(Golden.Read("progress-3")).ToArray());
    }

    private static (long Claim, List<PendingEvent> Events) AddAndClaim(Ledger ledger)
    {
        var revision = ledger.Window.NextNeeded.Revision + 1;
        ledger.Window.Add(new EventPosition(revision, 0), new(0, "insert", "kv", [], null, Lane: (ulong)revision));
        return ledger.Claim(1);
    }

    private static void Settle(Ledger ledger, (long Claim, List<PendingEvent> Events) taken, TimeSpan? again)
    {
        if (taken.Claim < 0)
        {
            ledger.Report(
                taken.Claim,
                again is null ? new DeliveryOutcome.Delivered() : new DeliveryOutcome.Failed("status 500", again)
            );
            return;
        }

        Assert.Null(ledger.Settle(taken.Claim, [new(taken.Events[0].Position, again is null, again)], out _));
    }

    private static void Answer(Ledger ledger, long claim, List<PendingEvent> events, Random random, bool isPush)
    {
        if (isPush)
        {
            var isDone = random.Next(3) > 0;
            ledger.Report(claim, isDone ? new DeliveryOutcome.Delivered() : new DeliveryOutcome.Failed("status 500"));
            return;
        }

        // The claim may have run out, and some events get no verdict.
        var verdicts = events
            .Where(_ => random.Next(20) > 0)
            .Select(one => new WorkerVerdict(one.Position, random.Next(3) > 0) { IsReleased = random.Next(5) == 0 });
        _ = ledger.Settle(claim, [.. verdicts], out _);
    }

    private void Disturb(Ledger ledger, List<(EventPosition, EventMetadata)> letters, Random random)
    {
        _time.Advance(TimeSpan.FromSeconds(random.Next(10) == 0 ? 5 : 0));
        ledger.Advance();
        switch (random.Next(200))
        {
            case < 40:
                ledger.Window.ParkBlockedLanes();
                break;
            case < 44:
                ledger.Resume();
                break;
            case < 48:
                ledger.Replay(letters);
                letters.Clear();
                break;
            case 48:
                ledger.ForgetLetters();
                break;
            case 49:
                ledger.DeadLetterOldEvents(before: 1);
                break;
        }
    }

    /// <summary>The bytes of enough jobs that the snapshots between them count too.</summary>
    private long BytesOfJobs(int count, string others, string job)
    {
        var definition = new SubscriptionDefinition { Push = job == "push" ? _push : null, ClaimFor = _hour };
        var ledger = new Ledger(definition, _start with { Reached = new EventPosition(20_000, 0) }, _time);
        for (var at = 0; at < count; at++)
        {
            if (others.EndsWith("lanes", StringComparison.Ordinal))
            {
                ledger.Window.Parked.Park((ulong)at, new EventPosition(at + 1, 0));
            }
            else if (AddAndClaim(ledger) is var taken && others == "retries")
            {
                Settle(ledger, taken, _hour);
            }
        }

        _ = others == "refilling lanes" ? ledger.Window.BeginRefill() : null;
        var saved = new SavedProgress(ledger);
        saved.Save();
        var before = saved.Bytes;
        for (var at = 0; at < Jobs; at++)
        {
            ledger.Window.RefilledUpTo(new EventPosition(at + 1, 0));
            var taken = AddAndClaim(ledger);
            saved.Save();
            if (job == "fails once")
            {
                Settle(ledger, taken, TimeSpan.FromMilliseconds(100));
                saved.Save();
                _time.Advance(TimeSpan.FromMilliseconds(100));
                ledger.Advance();
                taken = ledger.Claim(1);
                saved.Save();
            }

            Settle(ledger, taken, again: null);
            saved.Save();
        }

        Assert.InRange(saved.Snapshots, 3, Jobs);
        return saved.Bytes - before;
    }
}
