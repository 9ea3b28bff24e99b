using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>Writing progress and dead letters to the log.</content>
internal sealed partial class Subscription
{
    /// <summary>The maximum number of dead letters that one transaction writes, and that it removes.</summary>
    private const int MaxLettersPerTransaction = 200;

    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _saving = new(1, 1);
    private readonly Signal _ticked = new();

    private (EventPosition Reached, long Next) _savedPosition;
    private long _savedVersion;
    private bool _savesPosition;
    private string? _loggedReason;
    private bool _hasLoggedForgetting;

    /// <summary>Triggers the periodic work: handling timeouts, and saving what has changed.</summary>
    /// <param name="savesPosition">Whether to save even if the only progress is skipped, irrelevant changes.</param>
    public void Tick(bool savesPosition)
    {
        if (savesPosition)
        {
            Volatile.Write(ref _savesPosition, true);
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
            async () => (_savedVersion >= version && !savesPosition) || await SaveChangesAsync(cancellation),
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
            if (savesPosition)
            {
                LogIfStopped();
                LogIfForgotten();
                Change(IsolateFailingKeys);
            }

            var hasLetters = Change(static ledger =>
                ledger.RedeliveredLetters.Count > 0 || ledger.PendingDeadLetters.Any()
            );
            _ = await SaveAsync(Stopped, savesPosition || hasLetters);
        }
    }

    /// <summary>Keeps failing keys from using up the history or the window of all other keys.</summary>
    private void IsolateFailingKeys(Ledger ledger)
    {
        if (_services.HistoryRetention is { } retention)
        {
            // The margin covers a running attempt, and writing the letters.
            var age = retention > Definition.Hold ? retention : Definition.Hold;
            var margin = TimeSpan.FromTicks(Math.Min(age.Ticks / 10, TimeSpan.TicksPerHour));
            ledger.DeadLetterOldEvents(
                (_services.Consensus.Clock.GetUtcNow() - age + margin).ToUnixTimeMilliseconds() * 1000
            );
        }

        if (!Definition.HasTotalOrder && _services.Consensus.StateVersion >= EntryFormats.OfSubscriptionInfo)
        {
            ledger.Window.ParkBlockedLanes();
        }
    }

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

    private void LogIfForgotten()
    {
        if (!_hasLoggedForgetting && WithLedger(static ledger => ledger.Window.HasDiscardedProgress))
        {
            _hasLoggedForgetting = true;
            LogForgotten(_services.Log, Name);
        }
    }

    // Saves the progress together with new dead letters and the removal of redelivered ones. One transaction takes a
    // limited number of letters, so it repeats until none is left.
    private async ValueTask<bool> SaveChangesAsync(CancellationToken cancellation)
    {
        while (true)
        {
            RecountLettersIfUnsure();
            using var memory = ReserveForLetters();
            var (becomingLetters, letters, pieces) = PrepareLetters(memory);
            // A change may be too long for one entry, so its pieces are written first. The letter's row comes last, and
            // makes them count.
            while (pieces.Sum(static piece => (long)piece.Value.Length) > 2 * DeadLetters.PieceBytes)
            {
                var bytes = 0L;
                var part = pieces
                    .TakeWhile(piece => (bytes += piece.Value.Length) <= 2 * DeadLetters.PieceBytes)
                    .ToList();
                if (!await ProposeAsync(part, progress: null, cancellation))
                {
                    return false;
                }

                pieces.RemoveRange(0, part.Count);
            }

            var (version, progress, redelivered) = WithLedger(ledger =>
                (
                    ledger.Version,
                    ledger.ToProgress(becomingLetters),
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
            if (rows.Count == 0 && version == _savedVersion && (progress.Reached, progress.Next) == _savedPosition)
            {
                return true;
            }

            if (!await ProposeAsync(rows, progress, cancellation))
            {
                return false;
            }

            _savedVersion = version;
            _savedPosition = (progress.Reached, progress.Next);
            if (rows.Count == 0)
            {
                return true;
            }

            // The letters are stored now. Update the counts, and let their keys continue.
            _letters.Add(-redeliveredLetters.Count, -redeliveredLetters.Sum(static letter => (long)letter.Bytes));
            _mustRecount = false;
            Change(ledger =>
            {
                _storedLetters = (_letters.Count, _letters.Bytes);
                ledger.RedeliveredLetters.ExceptWith(redelivered);
                ledger.OnDeadLettersWritten(becomingLetters);
                if (letters.Count > 0)
                {
                    _ = CheckLetterLimit(ledger);
                }
            });
        }
    }

    /// <summary>Writes rows and progress together, and only in this term and under this definition.</summary>
    private async ValueTask<bool> ProposeAsync(
        IEnumerable<Operation> rows,
        SubscriptionProgress? progress,
        CancellationToken cancellation
    )
    {
        var part = progress is null ? ProgressPart.None : ProgressPart.Position;
        var save = new Operation.SaveProgress(Name, part, progress?.ToArray(), _term, Revision);
        using var timeout = new TimeLimit(_proposalTimeout, _services.Time, cancellation);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, Stopped);
        var transaction = EntryCodec.EncodeTransaction(Transaction.Of([save, .. rows]));
        var proposal = await _services.Consensus.ProposeAsync(transaction, Durability.Quorum, limit.Token);
        // The definition has changed, so this instance is outdated and must be loaded again.
        if (proposal is Proposal.Done { Outcome: Outcome.Failed { Kind: FailureKind.TableChanged } })
        {
            End();
        }

        return proposal is Proposal.Done { Outcome: Outcome.Transacted };
    }
}
