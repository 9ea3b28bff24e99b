using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>A worker's verdict on one claimed event.</summary>
/// <param name="IsDone">Whether it is finished. Otherwise its attempt has failed.</param>
/// <param name="After">The pause before the next attempt; null for that of the schedule.</param>
internal sealed record WorkerVerdict(EventPosition Position, bool IsDone, TimeSpan? After = null, string? Why = null)
{
    /// <summary>Whether the worker never started it. It is ready again at once, and no attempt counts.</summary>
    public bool IsReleased { get; init; }
}

/// <summary>
/// The delivery state of one subscription on the leader: which events are claimed by whom, and what follows from a
/// success or a failure. The unfinished events themselves are in the <see cref="Window"/>. It does no I/O, and is not
/// thread-safe: <see cref="SharedLedger"/> calls it under a lock.
/// </summary>
/// <remarks>
/// <see cref="Claim"/> hands events out under a numbered, temporary right. The number is positive for a worker, and
/// negative for a webhook request (a push). A worker then calls <see cref="Settle"/>, or its claim expires in
/// <see cref="Advance"/>. A push calls <see cref="Report"/>. A failed event is retried (see Ledger.Failures.cs).
/// <para>
/// An event without attempts left normally becomes a dead letter, and its key continues. With <c>StopsOnFailure</c>, it
/// stays in the window instead, and blocks its key until a resume. A replay puts dead letters back into the window.
/// </para>
/// </remarks>
internal sealed partial class Ledger
{
    /// <summary>The longest pause that a worker or a receiver can ask for.</summary>
    public static readonly TimeSpan MaxPause = TimeSpan.FromDays(30);

    private const int MaxReasonLength = 500;

    /// <summary>For this long after a worker's request, the subscription counts as having workers.</summary>
    private static readonly TimeSpan _workerTimeout = TimeSpan.FromMinutes(1);

    private readonly SubscriptionDefinition _definition;
    private readonly TimeProvider _time;

    // The id of the cluster that saved the progress, and the revision whose rows are delivered before any change (0 for
    // none). The ledger only passes both on to the next save.
    private readonly ulong _cluster;
    private readonly long _rowsAt;

    private readonly Dictionary<long, ActiveClaim> _claims = [];

    // The claims of workers, in the order in which they expire. A push always reports its outcome, and never expires.
    private readonly SortedSet<(long Since, long Claim)> _expiries = [];

    // Pauses all requests of a webhook, until the time Until, while its receiver is overloaded.
    private readonly ReceiverBackoff _backoff = new();
    private long _lastPushClaim;
    private long? _lastWorkerRequestAt;

    // In the order of their changes, so that a key's dead letters are written in order.
    private readonly SortedSet<PendingEvent> _pendingDeadLetters = new(
        Comparer<PendingEvent>.Create(static (left, right) => left.Position.CompareTo(right.Position))
    );

    /// <summary>
    /// Resumes from saved progress. Every claim gets its full duration, so an election never shortens one.
    /// </summary>
    public Ledger(
        SubscriptionDefinition definition,
        SubscriptionProgress saved,
        TimeProvider time,
        WindowBudget? budget = null
    )
    {
        _definition = definition;
        _time = time;
        _cluster = saved.Cluster;
        _rowsAt = saved.RowsAt;
        PauseReason = saved.Pause;
        LastClaim = saved.LastClaim;
        FailingSince = saved.FailingSince;
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.ForgetClaims))
        {
            saved = saved with { Open = [.. saved.Open.Select(static open => open with { Claim = 0 })] };
        }
#endif
        Window = new EventWindow(saved, definition.LaneRule(), budget);
        foreach (
            var claim in Window
                .Events.Where(static pending => pending.IsClaimed)
                .GroupBy(static pending => pending.Claim)
        )
        {
            StartClaim(claim.Key, [.. claim]);
        }

        // The former leader saved these events as out of attempts, but had not written their dead letters yet.
        _pendingDeadLetters.UnionWith(
            Window.Events.Where(pending => pending.IsOutOfAttempts && !definition.StopsOnFailure)
        );
    }

    public EventWindow Window { get; }

    /// <summary>Rises with each change that must be saved.</summary>
    public long Version { get; private set; }

    /// <summary>Why it is paused; null when it is not.</summary>
    public string? PauseReason { get; private set; }

    /// <summary>Why it reads no new events although it is not paused; null if it does.</summary>
    public string? BlockReason =>
        Window.HasConsumers && Window.IsBlockedByFailures
            ? "too many keys are waiting for a retry, so other keys wait too: fix the failures, and resume it"
            : null;

    /// <summary>The number of the newest claim of a worker.</summary>
    public long LastClaim { get; private set; }

    /// <summary>Since when every attempt has failed, in milliseconds since 1970 (UTC); 0 after a success.</summary>
    public long FailingSince { get; private set; }

    /// <summary>Why the last attempt failed. This and the three counts below cover only this leader's time.</summary>
    public string? LastFailure { get; private set; }

    public long Delivered { get; private set; }

    public long Failed { get; private set; }

    public long DeadLettered { get; private set; }

    /// <summary>
    /// The events that wait to be written as dead letters. Their keys wait with them. An event from saved progress is
    /// left out until its metadata has been read again.
    /// </summary>
    public IEnumerable<PendingEvent> PendingDeadLetters =>
        _pendingDeadLetters.Where(static pending => pending is { Metadata: not null, IsFinished: false });

    /// <summary>The dead letters that were delivered by a replay, and whose rows are still to be removed.</summary>
    public HashSet<EventPosition> RedeliveredLetters { get; } = [];

    /// <summary>
    /// Whether events can be handed out now. The window must be loaded: until the saved events have been read again,
    /// their keys are unknown, so a claimed key may look free. A webhook also waits while it backs off.
    /// </summary>
    public bool HasReady =>
        PauseReason is null && Window is { IsLoaded: true, Lanes.Ready: > 0 } && _backoff.Until <= Now;

    private long Now => _time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Ends expired claims, and makes due retries ready. Each <c>SharedLedger.Change</c> calls it.</summary>
    public void Advance()
    {
        while (_expiries.Count > 0 && _time.GetElapsedTime(_expiries.Min.Since) >= _definition.ClaimFor)
        {
            // Count it as an attempt. Otherwise an event that crashes each worker would be delivered for ever.
            var claim = _expiries.Min.Claim;
            var events = EventsOfClaim(claim);
            var failedAlone = events.Count == 1;
            events.ForEach(pending => Fail(pending, "the claim expired", after: TimeSpan.Zero, failedAlone));
            EndClaim(claim);
        }

        Window.Lanes.Advance(Now);
        // A window whose events are being consumed gets more of the node's memory.
        var hasWorkers = _lastWorkerRequestAt is { } last && _time.GetElapsedTime(last) < _workerTimeout;
        Window.HasConsumers = PauseReason is null && (_definition.Push is not null || hasWorkers);
    }

    /// <summary>Records a worker's request for events, so that the window may use more of the node's memory.</summary>
    public void RecordWorker()
    {
        _lastWorkerRequestAt = _time.GetTimestamp();
        Window.HasConsumers = PauseReason is null;
    }

    /// <summary>Hands out ready events under a new claim.</summary>
    /// <returns>The claim and its events; none when nothing is ready.</returns>
    public (long Claim, List<PendingEvent> Events) Claim(int maxCount)
    {
        if (!HasReady)
        {
            return (Claim: 0, Events: []);
        }

        var isPush = _definition.Push is not null;
        var events = isPush ? Window.Lanes.ForWebhook(maxCount) : Window.Lanes.ForWorker(maxCount);
        var claim = isPush ? --_lastPushClaim : ++LastClaim;
        events.ForEach(pending => Window.Claim(pending, claim));
        StartClaim(claim, events);
        // A push ends with its leader, so its claim is not saved. A worker's claim must survive an election.
        Version += isPush ? 0 : 1;
        return (claim, events);
    }

    /// <summary>Releases a claim's undelivered events, from an index on. No attempt counts.</summary>
    public void Release(long claim, int from = 0)
    {
        foreach (var pending in _claims.GetValueOrDefault(claim)?.Events.Skip(from) ?? [])
        {
            // The claim's list also has the events that were settled meanwhile, and may belong to another claim now.
            if (pending.Claim == claim)
            {
                Window.Lanes.MakeReady(pending);
                Version++;
            }
        }

        _ = CountOpenAndEndIfEmpty(claim);
    }

    /// <summary>Gives a claim its full duration from now. A new leader does so too, so nothing is saved.</summary>
    /// <returns>How many events it holds; 0 when it has ended.</returns>
    public int Extend(long claim)
    {
        if (_claims.TryGetValue(claim, out var active))
        {
            EndClaim(claim);
            StartClaim(claim, active.Events);
        }

        return CountOpenAndEndIfEmpty(claim);
    }

    /// <summary>Applies a worker's verdicts: all of them, or none. A repeated verdict changes nothing.</summary>
    /// <param name="open">How many events the claim still holds.</param>
    /// <returns>An event that the claim does not hold; null when the verdicts were applied.</returns>
    public EventPosition? Settle(long claim, IReadOnlyList<WorkerVerdict> verdicts, out int open)
    {
        open = 0;
        if (verdicts.FirstOrDefault(verdict => !MaySettle(claim, verdict)) is { } foreign)
        {
            return foreign.Position;
        }

        foreach (var verdict in verdicts)
        {
            // Skip a repeated verdict.
            if (Window.Find(verdict.Position) is not { } pending || pending.Claim != claim)
            {
                continue;
            }

            if (verdict.IsDone)
            {
                Succeed(pending);
                continue;
            }

            // Remember the claim, so that MaySettle accepts this verdict again if the worker retries its request.
            pending.ReturnedByClaim = claim;
            if (verdict.IsReleased)
            {
                Window.Lanes.MakeReady(pending);
                Version++;
                continue;
            }

            Fail(pending, verdict.Why ?? "a worker reported a failure", verdict.After);
        }

        open = CountOpenAndEndIfEmpty(claim);
        return null;
    }

    /// <summary>Hands nothing out until <c>Resume</c>. The first reason stays.</summary>
    public void PauseFor(string reason)
    {
        Version += PauseReason is null ? 1 : 0;
        PauseReason ??= reason;
    }

    /// <summary>Ends a pause, and makes every event that waits for a retry ready now.</summary>
    public void Resume()
    {
        foreach (var pending in Window.Events.Where(IsRetriedOnResume))
        {
            Window.Lanes.MakeReady(pending);
        }

        PauseReason = null;
        _backoff.Clear();
        Version++;
    }

    /// <summary>Queues dead letters for another delivery. Each starts with no failed attempts.</summary>
    public void Replay(IEnumerable<(EventPosition Place, EventMetadata Facts)> letters)
    {
        // Skip the letters that an earlier replay has delivered, and whose rows are not removed yet.
        foreach (var (position, metadata) in letters.Where(letter => !RedeliveredLetters.Contains(letter.Place)))
        {
            Window.AddLetter(position, metadata);
        }

        Version++;
    }

    /// <summary>
    /// Records that dead letters were written. Their keys continue, unless the subscription stops a key on failure.
    /// <c>Version</c> stays, because the same transaction has saved that progress (see <c>TakeDelta</c>).
    /// </summary>
    public void OnDeadLettersWritten(IReadOnlySet<PendingEvent> events)
    {
        foreach (var pending in events)
        {
            _ = _pendingDeadLetters.Remove(pending);
            if (!_definition.StopsOnFailure)
            {
                Window.Finish(pending);
            }
            else if (pending.IsFinished)
            {
                // It was delivered while its dead letter was being written, so that row must be removed again.
                _ = RedeliveredLetters.Add(pending.Position);
            }
            else
            {
                // It stays in its lane as a dead letter, so that its key keeps waiting.
                Window.KeepAsLetter(pending);
            }
        }

        _ = _pendingDeadLetters.RemoveWhere(static pending => pending.IsFinished);
        DeadLettered += events.Count;
    }

    /// <summary>Stops delivering the dead letters, which are all about to be removed.</summary>
    public void ForgetLetters()
    {
        Window.Letters.ToList().ForEach(Window.Finish);
        _ = _pendingDeadLetters.RemoveWhere(static pending => pending.IsFinished);
        RedeliveredLetters.Clear();
        Version++;
    }

    /// <summary>Returns what has changed in the progress since the last call.</summary>
    /// <param name="becomingLetters">Events that the same transaction writes as dead letters.</param>
    public ProgressDelta TakeDelta(bool isSnapshot, IReadOnlySet<PendingEvent> becomingLetters)
    {
        var delta = Window.TakeDelta(_cluster, isSnapshot, becomingLetters, _definition.StopsOnFailure);
        var changed = delta.Changed with
        {
            RowsAt = _rowsAt,
            Pause = PauseReason,
            LastClaim = LastClaim,
            FailingSince = FailingSince,
        };
        return delta with { Changed = changed };
    }

    /// <summary>Truncates a reason, without splitting a surrogate pair.</summary>
    public static string Shorten(string why) =>
        why.Length <= MaxReasonLength
            ? why
            : why[..(char.IsHighSurrogate(why[MaxReasonLength - 1]) ? MaxReasonLength - 1 : MaxReasonLength)];

    private bool IsRetriedOnResume(PendingEvent pending)
    {
        // It has a due time while it waits for a retry, and after its last attempt.
        var isWaiting = !pending.IsClaimed && pending.Due > 0;

        // An event that is about to become a dead letter is not retried. But with StopsOnFailure, a resume is the only
        // thing that lets its key continue.
        return isWaiting && (_definition.StopsOnFailure || !_pendingDeadLetters.Contains(pending));
    }

    /// <summary>Whether a verdict is about an event of the claim, or repeats an earlier verdict.</summary>
    private bool MaySettle(long claim, WorkerVerdict verdict)
    {
        if (Window.Find(verdict.Position) is not { } pending)
        {
            // The window has read and removed the event, so this is taken for a repeated verdict, which Settle skips.
            return Window.HasPassed(verdict.Position);
        }

        var givesItBackAgain = pending.ReturnedByClaim == claim && !verdict.IsDone;
        return pending.Claim == claim || givesItBackAgain;
    }

    private List<PendingEvent> EventsOfClaim(long claim) =>
        _claims.GetValueOrDefault(claim)?.Events.FindAll(pending => pending.Claim == claim) ?? [];

    private int CountOpenAndEndIfEmpty(long claim)
    {
        var count = EventsOfClaim(claim).Count;
        if (count == 0)
        {
            EndClaim(claim);
        }

        return count;
    }

    private void StartClaim(long claim, List<PendingEvent> events)
    {
        var active = _claims[claim] = new ActiveClaim(events, Since: _time.GetTimestamp());
        var isWorkersClaim = claim > 0;
        if (isWorkersClaim)
        {
            _ = _expiries.Add((active.Since, claim));
        }
    }

    private void EndClaim(long claim)
    {
        if (_claims.Remove(claim, out var active))
        {
            _ = _expiries.Remove((active.Since, claim));
        }
    }

    private void Succeed(PendingEvent pending)
    {
        Window.Finish(pending);
        _ = _pendingDeadLetters.Remove(pending);
        if (pending.IsLetter)
        {
            _ = RedeliveredLetters.Add(pending.Position);
        }

        FailingSince = 0;
        Delivered++;
        Version++;
    }

    /// <summary>A claim that has not ended.</summary>
    /// <param name="Since">The timestamp from which its duration counts.</param>
    private sealed record ActiveClaim(List<PendingEvent> Events, long Since);
}
