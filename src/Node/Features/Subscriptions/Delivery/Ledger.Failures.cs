using RaftCluster.Node.Consensus;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// The ledger is a subscription's delivery state. This part decides what follows from a failed delivery: a retry, a
/// pause of the whole webhook (<c>_backoff</c>), or a dead letter.
/// <para>
/// An event runs out of attempts only when it fails alone, because a failed batch does not show which event is bad. It
/// then becomes a dead letter, so that the later events of its key (its lane) continue. With <c>StopsOnFailure</c> it
/// blocks them instead.
/// </para>
/// <para>
/// <c>Window</c> has the unfinished events. Raising <c>Version</c> has the state saved. <c>Now</c> and the events'
/// times are in milliseconds since 1970.
/// </para>
/// </content>
internal sealed partial class Ledger
{
    /// <summary>The number of values that the random jitter of a pause can take.</summary>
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
                // The status 429, or 502 to 504 with Retry-After. FailingSince is 0 if the previous request succeeded,
                // which suggests that the receiver limits only this request's keys.
                var othersGotThrough = FailingSince == 0;
                _backoff.OnRateLimit(Now, limited.RetryAfter);
                events.ForEach(pending => Defer(pending, limited.Why, othersGotThrough));
                break;
            case DeliveryOutcome.Failed { RetryAfter: { } pause } failed:
                events.ForEach(pending => FailWithPause(pending, failed.Why, pause, failedAlone: events.Count == 1));
                break;
            case DeliveryOutcome.Failed failed:
                events.ForEach(pending => Fail(pending, failed.Why, after: null, failedAlone: events.Count == 1));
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
    /// Turns the old events of failing keys into dead letters; <c>SubscriptionUpkeep</c> calls this periodically. A
    /// subscription keeps history only for a limited time, its hold. If an event still needed dropped history, no key
    /// could continue. With <c>StopsOnFailure</c> the event stays in its lane, and its dead letter is only a copy.
    /// </summary>
    /// <param name="before">The time before which a change is old, in microseconds since 1970 (UTC).</param>
    public void DeadLetterOldEvents(long before)
    {
        // A paused subscription is left as it is. Before the window is loaded, the events' times and lanes are unknown.
        if (PauseReason is not null || !Window.IsLoaded)
        {
            return;
        }

        foreach (var pending in Window.Changes.TakeWhile(pending => pending.Metadata!.Time < before))
        {
            // The head is the first event of its lane: the one that it waits behind, or the event itself.
            var head = Window.Lanes.HeadOf(pending);
            var isBeingDelivered = head.IsClaimed || pending.IsClaimed;
            if (IsBecomingDeadLetter(pending) || !head.HasFailed || isBeingDelivered)
            {
                continue;
            }

            var cause = pending.Why ?? (pending == head ? "an attempt failed" : "it waited behind a failing event");
            pending.Why = Shorten($"the history retention (hold) expired: {cause}");
            pending.IsHistoryExpiring = true;
            QueueDeadLetter(pending);
            // Save the event's state with the progress, because reading it again from history would lose that.
            Window.IncludeInProgress(pending);
            Version++;
            if (!_definition.StopsOnFailure)
            {
                Window.Lanes.StopAttempts(pending);
            }
        }
    }

    // Its letter is queued already: because its history is about to expire, or because its last attempt has failed.
    private bool IsBecomingDeadLetter(PendingEvent pending) =>
        pending.IsHistoryExpiring || (pending.IsOutOfAttempts && !_definition.StopsOnFailure);

    /// <summary>
    /// Delays an event after a rate limit. That is not the event's failure, so no attempt counts.
    /// </summary>
    /// <remarks>
    /// A receiver may limit a single key, whose event would then come first after every pause. So from its second
    /// deferral on, an event waits longer than the others: by 1 s, then 2 s, 4 s and so on.
    /// </remarks>
    private void Defer(PendingEvent pending, string why, bool othersGotThrough)
    {
        RecordFailure(pending, why);
        // Every event waits at least until the pause of the whole webhook ends.
        var pause = TimeSpan.FromMilliseconds(_backoff.Until - Now);
        if (pending.Deferrals > 0)
        {
            pause += Backoff.Of(retries: pending.Deferrals - 1, first: TimeSpan.FromSeconds(1), max: _maxDeferral);
        }

        // If no other event has got through either, the receiver limits all keys, so the extra delay does not grow.
        if (pending.Deferrals == 0 || othersGotThrough)
        {
            pending.Deferrals++;
        }

        Delay(pending, pause);
    }

    /// <summary>
    /// Handles a failure with <c>Retry-After</c>. It counts time instead of attempts, so that short pauses do not use
    /// up in seconds a schedule that is meant to last days.
    /// </summary>
    private void FailWithPause(PendingEvent pending, string why, TimeSpan pause, bool failedAlone)
    {
        RecordFailure(pending, why);
        // Only an event that fails alone can become a dead letter. A counted attempt would keep it out of a webhook's
        // batches, but this failure counts none, so the flag does that.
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

    // Counts a failed attempt and schedules the next, or stops retrying. "after" overrides the pause of the schedule. A
    // worker's verdict names one event, so that event counts as having failed alone.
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
        // batch, the event gets one more, alone. A webhook gets every retry alone anyway, but a worker's claim
        // (ForWorker) batches retried events too, unless the flag is set.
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

    // Lengthens a pause by a random 0 to 10 %, so that events which failed together do not come back together.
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
        Window.Lanes.StopAttempts(pending);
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

    // Takes an event from its claim, and schedules its next attempt.
    private void Delay(PendingEvent pending, TimeSpan pause)
    {
        var milliseconds = (long)Math.Min(pause.TotalMilliseconds, MaxPause.TotalMilliseconds);
        var due = milliseconds > 0 ? Now + milliseconds : PendingEvent.AtOnce;
        Window.Lanes.Set(pending, PendingEvent.NoClaim, due);
    }
}
