using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// What follows from a failure: a retry, a pause of all webhook requests, or a dead letter. An event runs out of
/// attempts only when it fails alone: as the only event of its claim, or by a worker's verdict on it. A failed batch
/// does not show which of its events is bad. Times are in milliseconds since 1970, and the claim 0 means unclaimed.
/// Raising <c>Version</c> marks the progress as needing to be saved.
/// <para>
/// An event with the due time <c>Never</c> has no attempts left. It normally becomes a dead letter, so that its key
/// continues. With <c>StopsOnFailure</c> it blocks its key instead. <c>_backoff</c> pauses the whole webhook.
/// </para>
/// </content>
internal sealed partial class Ledger
{
    /// <summary>A scheduled pause is lengthened by up to a tenth, in this many steps.</summary>
    private const int JitterSteps = 1000;

    /// <summary>The longest time that an event waits beyond its receiver's pause.</summary>
    private static readonly TimeSpan _maxDeferral = TimeSpan.FromMinutes(5);

    /// <summary>Applies the outcome of a push, that is, of one webhook request.</summary>
    public void Report(long claim, DeliveryOutcome outcome)
    {
        var events = EventsOfClaim(claim);
        switch (outcome)
        {
            case DeliveryOutcome.Delivered:
                events.ForEach(Succeed);
                _backoff.OnSuccess();
                break;
            case DeliveryOutcome.Failed { IsRateLimit: true } limited:
                // The status 429, or 502 to 504 with Retry-After. FailingSince is 0 if the previous outcome was a
                // success.
                var othersGotThrough = FailingSince == 0;
                _backoff.OnRateLimit(Now, limited.RetryAfter);
                events.ForEach(one => Defer(one, limited.Why, othersGotThrough));
                break;
            case DeliveryOutcome.Failed { RetryAfter: { } pause } failed:
                events.ForEach(one => FailWithPause(one, failed.Why, pause, failedAlone: events.Count == 1));
                break;
            case DeliveryOutcome.Failed failed:
                events.ForEach(one => Fail(one, failed.Why, after: null, failedAlone: events.Count == 1));
                break;
            case DeliveryOutcome.Gone gone:
                // The receiver wants no more events. Pause the subscription, and do not count the attempt.
                Release(claim);
                PauseFor(LastFailure = Shorten(gone.Why));
                break;
        }

        // The status 502 to 504 without Retry-After. It has counted as an attempt above, and also pauses the webhook.
        if (outcome is DeliveryOutcome.Failed { IsOverload: true })
        {
            _backoff.OnOverload(Now);
        }

        EndClaim(claim);
    }

    /// <summary>
    /// Turns the old events of failing keys into dead letters. History is held only for a limited time. If it were
    /// dropped while an event still needs it, the subscription would be lost for all keys. With <c>StopsOnFailure</c>
    /// the event stays in its lane, and its dead letter is only a copy that needs no history.
    /// </summary>
    /// <param name="before">The time before which a change is old, in microseconds since 1970 (UTC).</param>
    public void DeadLetterOldEvents(long before)
    {
        // A paused subscription is left as it is. Before the window is loaded, the events' times and lanes are unknown.
        if (PauseReason is not null || !Window.IsLoaded)
        {
            return;
        }

        foreach (var pending in Window.Changes.TakeWhile(one => one.Metadata!.Time < before))
        {
            // The first event of its lane, which it waits behind, or the event itself.
            var head = Window.Lanes.HeadOf(pending);

            // An earlier call has queued its letter (IsExpired), or its last attempt has failed (due never).
            var isBecomingLetter =
                pending.IsExpired || (pending.Due == PendingEvent.Never && !_definition.StopsOnFailure);
            // Leave an event alone if its lane is not failing, or if it or the head is being delivered right now.
            if (isBecomingLetter || !head.HasFailed || head.Claim != 0 || pending.Claim != 0)
            {
                continue;
            }

            var cause = pending.Why ?? (pending == head ? "an attempt failed" : "it waited behind a failing event");
            pending.Why = Shorten($"the hold ran out: {cause}");
            pending.IsExpired = true;
            QueueDeadLetter(pending);
            // Save the event's state with the progress, because reading it again from history would lose that.
            Window.IncludeInProgress(pending);
            Version++;
            if (!_definition.StopsOnFailure)
            {
                Window.Lanes.Set(pending, claim: 0, due: PendingEvent.Never);
            }
        }
    }

    /// <summary>
    /// Delays an event after a rate limit, which is not the event's failure, so no attempt counts. But a receiver may
    /// limit a single key. So an event that meets the limit again lets others go first: it waits 1 s longer than the
    /// webhook's pause, and then 2 s, 4 s and so on, as long as other events succeed in between.
    /// </summary>
    private void Defer(PendingEvent pending, string why, bool othersGotThrough)
    {
        RecordFailure(pending, why);
        // Every event waits at least until the pause of the whole webhook ends.
        var pause = TimeSpan.FromMilliseconds(_backoff.Until - Now);
        if (pending.Deferrals > 0)
        {
            pause += Backoff.Of(retries: pending.Deferrals - 1, first: TimeSpan.FromSeconds(1), max: _maxDeferral);
        }

        // The first deferral always counts. After that, if nothing gets through, the receiver limits all keys, and this
        // event's own delay does not grow.
        pending.Deferrals += pending.Deferrals == 0 || othersGotThrough ? 1 : 0;
        Delay(pending, pause);
    }

    /// <summary>
    /// Handles a failure with <c>Retry-After</c>. It counts time instead of attempts, so that short pauses do not use
    /// up in seconds a schedule that is meant to last days.
    /// </summary>
    private void FailWithPause(PendingEvent pending, string why, TimeSpan pause, bool failedAlone)
    {
        RecordFailure(pending, why);
        // No attempt counts here, so only sending it alone from now on lets it ever run out of time.
        pending.IsSentAlone = true;
        // Retries lists the pauses between attempts. Their sum is how long an event may keep failing.
        var scheduleMs = _definition.Retries.Sum(static retry => retry.TotalMilliseconds);
        if (failedAlone && Now - pending.FirstFailure >= scheduleMs)
        {
            pending.Attempts++;
            StopRetrying(pending);
            return;
        }

        Delay(pending, pause);
    }

    // Counts a failed attempt and schedules the next, or stops retrying. A worker may specify the pause in "after".
    private void Fail(PendingEvent pending, string why, TimeSpan? after, bool failedAlone = true)
    {
        RecordFailure(pending, why);
        pending.Attempts++;
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.PassFailedEvent))
        {
            Window.Finish(pending);
            return;
        }
#endif
        // Retries lists the pauses between attempts, so two pauses allow three attempts. If the last one was in a
        // batch, the event gets one more, alone.
        var hasUsedAllAttempts = pending.Attempts > _definition.Retries.Length;
        pending.IsSentAlone = hasUsedAllAttempts && !failedAlone;
        if (hasUsedAllAttempts && failedAlone)
        {
            StopRetrying(pending);
            return;
        }

        // That extra attempt is beyond the list, and has no pause.
        var scheduled = _definition.Retries.ElementAtOrDefault(pending.Attempts - 1);
        Delay(pending, after ?? WithJitter(scheduled));
    }

    // The jitter keeps events that failed together from coming back together.
    private static TimeSpan WithJitter(TimeSpan pause) =>
        pause * (1 + (RandomNumbers.Next(0, JitterSteps) / (10.0 * JitterSteps)));

    private void RecordFailure(PendingEvent pending, string why)
    {
        pending.FirstFailure ??= Now;
        pending.Why = LastFailure = Shorten(why);
        FailingSince = FailingSince > 0 ? FailingSince : Now;
        Failed++;
        Version++;
    }

    // The event now blocks its key: until its dead letter is written, or, with StopsOnFailure, until a resume.
    private void StopRetrying(PendingEvent pending)
    {
        Window.Lanes.Set(pending, claim: 0, due: PendingEvent.Never);
        if (!_definition.StopsOnFailure)
        {
            QueueDeadLetter(pending);
        }
    }

    private void QueueDeadLetter(PendingEvent pending)
    {
        // The set may have an older object for the same event, which the window has dropped and read again.
        _ = _pendingDeadLetters.Remove(pending);
        _ = _pendingDeadLetters.Add(pending);
    }

    // Releases the event from its claim, and makes it due after the pause. The due time 0 means at once.
    private void Delay(PendingEvent pending, TimeSpan pause)
    {
        var milliseconds = (long)Math.Min(pause.TotalMilliseconds, MaxPause.TotalMilliseconds);
        Window.Lanes.Set(pending, claim: 0, due: milliseconds > 0 ? Now + milliseconds : 0);
    }
}
