using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// A running subscription on the leader. This part writes its progress and its dead letters to the Raft log, so that a
/// new leader continues from there. It saves at each tick, and when a request needs it (<see cref="SaveAsync"/>).
/// <para>
/// A save normally happens only if the ledger's <c>Version</c> has risen, as after a claim or a delivery. Reading past
/// changes that are no events of this subscription moves only its position. That must be saved too, or the subscription
/// would hold their history, but it is less urgent: only a save with <c>savesPosition</c> looks for it.
/// </para>
/// <para>
/// The ledger is the delivery state in memory. <c>WithLedger</c> reads it under its lock, and <c>Change</c> changes it.
/// A dead letter is one row, plus further rows (its pieces) with a copy of its event. <c>_mustRecount</c> is set while
/// a write of letters has an unknown outcome, so that the next save counts the stored ones again.
/// </para>
/// </content>
internal sealed partial class Subscription
{
    /// <summary>The maximum number of dead letters that one transaction writes, and that it removes.</summary>
    private const int MaxLettersPerTransaction = 200;

    /// <summary>The maximum bytes of dead letters' changes in one transaction.</summary>
    private const int MaxPieceBytesPerTransaction = 2 * DeadLetters.PieceBytes;

    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(5);

    // Lets one save run at a time.
    private readonly SemaphoreSlim _saving = new(1, 1);
    private readonly Signal _ticked = new();
    private readonly ProgressWriter _progressWriter = new();

    private SavedState _saved;

    // Set by Tick, and consumed by the next periodic save.
    private bool _savesPosition;

    // What was logged already, so that it is not logged at every tick.
    private string? _loggedReason;
    private bool _hasLoggedDiscard;

    /// <summary>Triggers the periodic work: handling timeouts, and saving what has changed.</summary>
    /// <param name="savesPosition">Whether to save even if the only progress is skipped, irrelevant changes.</param>
    public void Tick(bool savesPosition)
    {
        if (savesPosition)
        {
            Volatile.Write(ref _savesPosition, true);
            // Wake the task that reads the change log, so that the position moves past the irrelevant changes.
            _readNeeded.Raise();
        }

        _ticked.Raise();
    }

    /// <summary>Saves all that has changed so far. Callers that come together share a transaction.</summary>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <param name="savesPosition">As for <see cref="Tick"/>.</param>
    /// <returns>False when it may not have been saved.</returns>
    public ValueTask<bool> SaveAsync(CancellationToken cancellation, bool savesPosition = false)
    {
        var version = WithLedger(static ledger => ledger.Version);
        return UnderSaveLockAsync(
            // Another caller may have saved this version while this one waited for the lock.
            async () => (_saved.Version >= version && !savesPosition) || await SaveChangesAsync(cancellation),
            cancellation
        );
    }

    /// <summary>Removes all dead letters.</summary>
    /// <returns>False when they may not have been removed.</returns>
    public ValueTask<bool> DiscardLettersAsync(CancellationToken cancellation) =>
        UnderSaveLockAsync(
            async () =>
            {
                Change(static ledger => ledger.ForgetLetters());
                _mustRecount = true;
                return await ProposeAsync([DeadLetters.RemoveAll(Name)], progress: null, cancellation)
                    && await SaveChangesAsync(cancellation);
            },
            cancellation
        );

    /// <summary>
    /// Runs one save at a time. Returns false if it fails, the wait is cancelled, or the subscription has stopped.
    /// </summary>
    private async ValueTask<bool> UnderSaveLockAsync(Func<ValueTask<bool>> save, CancellationToken cancellation)
    {
        try
        {
            await _saving.WaitAsync(cancellation);
        }
        catch (OperationCanceledException)
        {
            return false;
        }

        try
        {
            return !Stopped.IsCancellationRequested && await save();
        }
        finally
        {
            _ = _saving.Release();
        }
    }

    private async Task SavePeriodicallyAsync()
    {
        while (true)
        {
            await _ticked.Next.WaitAsync(Stopped);
            var savesPosition = Interlocked.Exchange(ref _savesPosition, false);
            // Only every few ticks save the position. The less urgent checks run on the same ticks.
            if (savesPosition)
            {
                PauseIfInvalidAndLog();
                LogIfProgressDiscarded();
                Change(IsolateFailingKeys);
            }

            var hasLetters = Change(static ledger =>
                ledger.RedeliveredLetters.Count > 0 || ledger.PendingDeadLetters.Any()
            );
            // Letters to write or remove may not raise the version either, so they need the same kind of save. One that
            // fails is repeated at a later tick.
            _ = await SaveAsync(Stopped, savesPosition || hasLetters);
        }
    }

    /// <summary>Keeps failing keys from using up the history or the window of all other keys.</summary>
    private void IsolateFailingKeys(Ledger ledger)
    {
        if (_services.HistoryRetention is { } retention)
        {
            // Shortly before their history is dropped, the events of failing keys become dead letters, which need none.
            var oldBefore = _services.Consensus.Clock.GetUtcNow() - MaxAgeOfFailingEvent(retention);
            ledger.DeadLetterOldEvents(oldBefore.ToUnixTimeMilliseconds() * TimeSpan.MicrosecondsPerMillisecond);
        }

        // Parking drops a blocked key's backlog from memory, to be read again later. With a total order, no other key
        // would gain from that. And while a member runs an older release, the progress can't record what is parked.
        if (!Definition.HasTotalOrder && Writable.At(_services.Consensus.StateVersion).SubscriptionInfo)
        {
            ledger.Window.ParkBlockedLanes();
        }
    }

    /// <summary>
    /// History stays for the node's retention or the subscription's hold, whichever is longer. A failing event may use
    /// all of that but a margin for a running attempt and for writing its letter: 4.5 of 5 hours, or 23 of 24.
    /// </summary>
    private TimeSpan MaxAgeOfFailingEvent(TimeSpan retention)
    {
        var kept = retention > Definition.Hold ? retention : Definition.Hold;
        var margin = TimeSpan.FromTicks(Math.Min(kept.Ticks / 10, TimeSpan.TicksPerHour));
        return kept - margin;
    }

    /// <summary>Pauses the subscription if it has become invalid, and logs once why it is paused or lost.</summary>
    private void PauseIfInvalidAndLog()
    {
        using var rows = Store.Read();
        PauseIfInvalid(rows);
        var (isLost, pause) = WithLedger(ledger => (_isLost, ledger.PauseReason));
        var reason = isLost ? "history was dropped before it was delivered" : pause;
        if (reason is not null && reason != _loggedReason)
        {
            LogStopped(_services.Log, Name, isLost ? "lost" : "paused", reason);
        }

        _loggedReason = reason;
    }

    /// <summary>
    /// Logs once that saved progress was discarded for lack of memory, so that events are delivered again.
    /// </summary>
    private void LogIfProgressDiscarded()
    {
        if (!_hasLoggedDiscard && WithLedger(static ledger => ledger.Window.HasDiscardedProgress))
        {
            _hasLoggedDiscard = true;
            LogForgotten(_services.Log, Name);
        }
    }

    // Saves the progress together with new dead letters and the removal of redelivered ones. One transaction takes a
    // limited number of letters, so it repeats until none is left. Returns false if something may not have been saved.
    private async ValueTask<bool> SaveChangesAsync(CancellationToken cancellation)
    {
        while (true)
        {
            RecountLettersIfUnsure();
            using var memory = ReserveForLetters();

            // The next events that are to become dead letters, their letters, and the pieces of their changes.
            var (becomingLetters, letters, pieces) = PrepareLetters(memory);

            // The letters' changes may be too long for one entry, so some of their pieces are written ahead. A piece
            // has no effect until its letter's row exists, which comes last.
            while (pieces.Sum(static piece => (long)piece.Value.Length) > MaxPieceBytesPerTransaction)
            {
                if (!await ProposeAsync(TakeFirstPieces(pieces), progress: null, cancellation))
                {
                    return false;
                }
            }

            if (letters.Count == 0 && WithLedger(IsSaved))
            {
                return true;
            }

            // Redelivered letters are those that a replay has delivered, and whose rows must now be removed.
            var stateVersion = _services.Consensus.StateVersion;
            var (state, progress, redelivered) = WithLedger(ledger =>
                (
                    StateOf(ledger),
                    _progressWriter.Encode(ledger, becomingLetters, stateVersion),
                    ledger.RedeliveredLetters.Take(MaxLettersPerTransaction).ToList()
                )
            );
            var lettersToRemove = FindLetters(redelivered);
            _mustRecount |= redelivered.Count > 0;
            List<Operation> rows =
            [
                .. redelivered.SelectMany(position => DeadLetters.Remove(Name, position)),
                .. pieces,
                .. letters.Select(letter => DeadLetters.Write(Name, letter)),
            ];
            if (!await ProposeAsync(rows, progress, cancellation))
            {
                return false;
            }

            _progressWriter.Confirm();
            _saved = state;
            if (rows.Count == 0)
            {
                // No letters were written or removed, so none is left for another round.
                return true;
            }

            OnLettersSaved(becomingLetters, redelivered, lettersToRemove);
        }
    }

    private bool IsSaved(Ledger ledger) => ledger.RedeliveredLetters.Count == 0 && StateOf(ledger) == _saved;

    private static SavedState StateOf(Ledger ledger) => new(ledger.Window.Reached, ledger.Window.Next, ledger.Version);

    /// <summary>Removes as many pieces from the start of a list as fit one transaction, and returns them.</summary>
    private static List<Operation.Put> TakeFirstPieces(List<Operation.Put> pieces)
    {
        var bytes = 0L;
        var first = pieces.TakeWhile(piece => (bytes += piece.Value.Length) <= MaxPieceBytesPerTransaction).ToList();
        pieces.RemoveRange(0, first.Count);
        return first;
    }

    /// <summary>Updates the counts of dead letters after a transaction, and lets their keys continue.</summary>
    /// <param name="written">The events that it wrote as letters. They were counted when they were prepared.</param>
    /// <param name="redelivered">The events that a replay has delivered.</param>
    /// <param name="removed">The letters that those had, and that the transaction removed.</param>
    private void OnLettersSaved(
        HashSet<PendingEvent> written,
        List<EventPosition> redelivered,
        List<DeadLetter> removed
    )
    {
        // _letters also counts the letters that are being written. _storedLetters, which the status shows, does not.
        _letters.Add(-removed.Count, -removed.Sum(static letter => (long)letter.Bytes));
        _mustRecount = false;
        Change(ledger =>
        {
            _storedLetters = (_letters.Count, _letters.Bytes);
            ledger.RedeliveredLetters.ExceptWith(redelivered);
            ledger.OnDeadLettersWritten(written);

            // Pause the subscription if its letters have now reached their limit.
            if (written.Count > 0)
            {
                _ = PauseUnlessLetterFits(ledger);
            }
        });
    }

    /// <summary>Writes rows and progress together, and only in this term and under this definition.</summary>
    /// <returns>False if they may not have been written.</returns>
    private async ValueTask<bool> ProposeAsync(
        IEnumerable<Operation> rows,
        (ProgressPart Part, byte[] Content)? progress,
        CancellationToken cancellation
    )
    {
        // Without progress, SaveProgress only checks the term and the revision of the definition.
        var part = progress?.Part ?? ProgressPart.None;
        var save = new Operation.SaveProgress(Name, part, progress?.Content, _term, Revision);
        using var timeout = new TimeLimit(_proposalTimeout, _services.Time, cancellation);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, Stopped);
        var transaction = EntryCodec.EncodeTransaction(Transaction.Of([save, .. rows]));
        var proposal = await _services.Consensus.ProposeAsync(transaction, Durability.Quorum, limit.Token);
        // The definition or the term has changed, so this instance is outdated and must be loaded again.
        if (proposal is Proposal.Done { Outcome: Outcome.Failed { Kind: FailureKind.TableChanged } })
        {
            End();
        }

        return proposal is Proposal.Done { Outcome: Outcome.Transacted };
    }

    /// <summary>Identifies a state of the ledger, to tell whether it has changed since the last save.</summary>
    /// <param name="Reached">How far the change log was read. It also moves past changes that are no events.</param>
    /// <param name="Next">The oldest revision that is still needed.</param>
    /// <param name="Version">The ledger's version, which rises with each change that must be saved.</param>
    private readonly record struct SavedState(EventPosition Reached, long Next, long Version);
}
