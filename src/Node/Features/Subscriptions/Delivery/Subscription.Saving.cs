using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// Writes progress and dead letters to the log. The <see cref="Ledger"/> has the delivery state in memory, and a new
/// leader continues from what was saved of it. Subscription.Letters.cs builds and counts the letters. A letter is a
/// row, and the change that it holds is stored in further rows, its pieces.
/// <para>
/// <c>WithLedger</c> reads the ledger under its lock. <c>Change</c> does too, but it also handles timeouts and wakes
/// waiters. <c>_mustRecount</c> is set while a transaction that changes letters has an unknown outcome: the next save
/// then counts the stored letters again.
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

    // The last saved progress: the position that it had reached, the oldest revision that it still needed, and the
    // ledger's version, which rises with each change that must be saved. Skipping a change that is no event of this
    // subscription moves the position, but does not raise the version.
    private (EventPosition Reached, long Next, long Version) _saved;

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
                LogIfStopped();
                LogIfProgressDiscarded();
                Change(IsolateFailingKeys);
            }

            var hasLetters = Change(static ledger =>
                ledger.RedeliveredLetters.Count > 0 || ledger.PendingDeadLetters.Any()
            );
            // Letters to write or remove force a save too. A save that fails is repeated at a later tick.
            _ = await SaveAsync(Stopped, savesPosition || hasLetters);
        }
    }

    /// <summary>Keeps failing keys from using up the history or the window of all other keys.</summary>
    private void IsolateFailingKeys(Ledger ledger)
    {
        if (_services.HistoryRetention is { } retention)
        {
            // History stays for the node's retention or the subscription's hold, whichever is longer. Shortly before
            // that ends, the events of failing keys become dead letters, which need no history. The margin covers a
            // running attempt and writing the letters. It is a tenth of that time, and at most an hour: of 5 hours, an
            // event may use 4.5, and of 24 hours, 23.
            var maxAge = retention > Definition.Hold ? retention : Definition.Hold;
            var margin = TimeSpan.FromTicks(Math.Min(maxAge.Ticks / 10, TimeSpan.TicksPerHour));
            var oldBefore = _services.Consensus.Clock.GetUtcNow() - maxAge + margin;
            ledger.DeadLetterOldEvents(oldBefore.ToUnixTimeMilliseconds() * TimeSpan.MicrosecondsPerMillisecond);
        }

        // Parking drops a blocked lane's backlog from the window, to be read again later. With a total order there is
        // no other lane that would gain, and older state versions can't save which lanes are parked.
        if (!Definition.HasTotalOrder && _services.Consensus.StateVersion >= EntryFormats.OfSubscriptionInfo)
        {
            ledger.Window.ParkBlockedLanes();
        }
    }

    /// <summary>Pauses the subscription if it has become invalid, and logs once why it is paused or lost.</summary>
    private void LogIfStopped()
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
            var (mark, progress, redelivered) = WithLedger(ledger =>
                (
                    MarkOf(ledger),
                    _progressWriter.Encode(ledger, becomingLetters, stateVersion),
                    ledger.RedeliveredLetters.Take(MaxLettersPerTransaction).ToList()
                )
            );
            var redeliveredLetters = FindLetters(redelivered);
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
            _saved = mark;
            if (rows.Count == 0)
            {
                // No letters were written or removed, so none is left for another round.
                return true;
            }

            OnLettersSaved(becomingLetters, redelivered, redeliveredLetters);
        }
    }

    private bool IsSaved(Ledger ledger) => ledger.RedeliveredLetters.Count == 0 && MarkOf(ledger) == _saved;

    private static (EventPosition Reached, long Next, long Version) MarkOf(Ledger ledger) =>
        (ledger.Window.Reached, ledger.Window.Next, ledger.Version);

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
}
