namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// A subscription's periodic work on the leader. <c>SubscriptionManager</c> calls <see cref="Tick"/>, which wakes the
/// loop in <see cref="RunAsync"/>. Each tick saves the delivery state (the ledger) if it has changed. Every few ticks,
/// the loop also checks the definition, and keeps keys whose events fail from holding up the others.
/// </summary>
/// <remarks>
/// The subscription's position is how far it has read the change log. It also moves past changes that are no events of
/// this subscription. Saving that alone is not urgent, so only the ticks with <c>savesPosition</c> do it.
/// </remarks>
internal sealed partial class SubscriptionUpkeep(Subscription subscription, SubscriptionServices services)
{
    private readonly Signal _ticked = new();

    // Set by Tick, and consumed by the next periodic save.
    private bool _savesPosition;

    // What was logged already, so that it is not logged at every tick.
    private string? _loggedReason;
    private bool _hasLoggedDiscard;
    private bool _hasLoggedBlock;

    /// <summary>Triggers the periodic work: handling timeouts, and saving what has changed.</summary>
    /// <param name="savesPosition">Whether to save even if only the position has moved, and to run the checks.</param>
    public void Tick(bool savesPosition)
    {
        if (savesPosition)
        {
            Volatile.Write(ref _savesPosition, true);
            // Wake the task that reads the change log, so that the position moves past the irrelevant changes.
            subscription.Ledger.ReadNeeded.Raise();
        }

        _ticked.Raise();
    }

    public async Task RunAsync()
    {
        while (true)
        {
            await _ticked.Next.WaitAsync(subscription.Stopped);
            var savesPosition = Interlocked.Exchange(ref _savesPosition, false);
            if (savesPosition)
            {
                PauseIfInvalidAndLog();
                LogIfProgressDiscarded();
                subscription.Ledger.Change(IsolateFailingKeys);
                LogIfBlocked();
            }

            // Change also ends the claims that have expired, and makes due retries ready.
            var hasLetters = subscription.Ledger.Change(static ledger =>
                ledger.RedeliveredLetters.Count > 0 || ledger.PendingDeadLetters.Any()
            );
            // An ordinary save does not look for dead letters to write or remove, but one with savesPosition does. A
            // save that fails is repeated at a later tick.
            _ = await subscription.Saver.SaveAsync(subscription.Stopped, savesPosition || hasLetters);
        }
    }

    /// <summary>
    /// Keeps the events of failing keys from outliving their history, which would stop the whole subscription, and from
    /// filling the window: the limited set of unfinished events in memory.
    /// </summary>
    private void IsolateFailingKeys(Ledger ledger)
    {
        if (services.HistoryRetention is { } retention)
        {
            // Shortly before their history is dropped, the events of failing keys become dead letters, which need none.
            var oldBefore = services.Consensus.Clock.GetUtcNow() - MaxAgeOfFailingEvent(retention);
            ledger.DeadLetterOldEvents(oldBefore.ToUnixTimeMilliseconds() * TimeSpan.MicrosecondsPerMillisecond);
        }

        // Parking drops a blocked key's backlog from memory, to be read again later.
        ledger.Window.ParkBlockedLanes(subscription.Definition.HasTotalOrder);
    }

    /// <summary>
    /// History stays for the node's retention or the subscription's hold, whichever is longer. A failing event may use
    /// all of that but a margin for a running attempt and for writing its letter: 4.5 of 5 hours, or 23 of 24.
    /// </summary>
    private TimeSpan MaxAgeOfFailingEvent(TimeSpan retention)
    {
        var kept = retention > subscription.Definition.Hold ? retention : subscription.Definition.Hold;
        var margin = TimeSpan.FromTicks(Math.Min(kept.Ticks / 10, TimeSpan.TicksPerHour));
        return kept - margin;
    }

    /// <summary>Pauses the subscription if it has become invalid, and logs once why it is paused or lost.</summary>
    private void PauseIfInvalidAndLog()
    {
        using var rows = services.Hub.Store.Read();
        subscription.PauseIfInvalid(rows);
        var (isLost, pause) = subscription.Ledger.Use(ledger => (subscription.Ledger.IsLost, ledger.PauseReason));
        var reason = isLost ? "history was compacted before it was delivered" : pause;
        if (reason is not null && reason != _loggedReason)
        {
            LogStopped(services.Log, subscription.Name, isLost ? "lost" : "paused", reason);
        }

        _loggedReason = reason;
    }

    /// <summary>
    /// Logs once that saved progress was discarded for lack of memory, so that events are delivered again.
    /// </summary>
    private void LogIfProgressDiscarded()
    {
        if (!_hasLoggedDiscard && subscription.Ledger.Use(static ledger => ledger.Window.HasDiscardedProgress))
        {
            _hasLoggedDiscard = true;
            LogForgotten(services.Log, subscription.Name);
        }
    }

    /// <summary>Logs that failing keys block the others, and again only after no key has been waiting.</summary>
    private void LogIfBlocked()
    {
        var (reason, waiting) = subscription.Ledger.Use(static ledger =>
            (ledger.BlockReason, ledger.Window.Lanes.Waiting)
        );
        if (reason is not null && !_hasLoggedBlock)
        {
            LogStopped(services.Log, subscription.Name, "blocked", reason);
        }

        _hasLoggedBlock = waiting > 0 && (_hasLoggedBlock || reason is not null);
    }

    [LoggerMessage(1452, LogLevel.Warning, "subscription {Name} is {State}: {Reason}")]
    private static partial void LogStopped(ILogger logger, string name, string state, string reason);

    [LoggerMessage(
        1453,
        LogLevel.Warning,
        "subscription {Name} delivers finished events again, because this leader "
            + "has too little memory for its saved progress: give all voters the same memory"
    )]
    private static partial void LogForgotten(ILogger logger, string name);
}
