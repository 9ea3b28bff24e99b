using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>Writing progress and dead letters to the log.</content>
internal sealed partial class Subscription
{
    /// <summary>The maximum number of dead letters that one transaction writes, and that it removes.</summary>
    private const int LettersAtOnce = 200;

    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _saving = new(1, 1);
    private readonly Signal _ticked = new();

    private (EventPlace Reached, long Next) _savedReach;
    private long _savedVersion;
    private bool _savesReach;
    private string? _toldReason;
    private bool _hasToldOfForgetting;

    /// <summary>Triggers the periodic work: handling timeouts, and saving what has changed.</summary>
    /// <param name="savesReach">Whether to save even if the only progress is skipped, irrelevant changes.</param>
    public void Tick(bool savesReach)
    {
        if (savesReach)
        {
            Volatile.Write(ref _savesReach, true);
            _needed.Raise();
        }

        _ticked.Raise();
    }

    /// <summary>Saves all that has changed so far. Callers that come together share a transaction.</summary>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <param name="savesReach">As for <see cref="Tick"/>.</param>
    /// <returns>False when it may not have been saved.</returns>
    public ValueTask<bool> SaveAsync(CancellationToken cancellation, bool savesReach = false)
    {
        var version = Look(static ledger => ledger.Version);
        return InTurnAsync(
            async () => (_savedVersion >= version && !savesReach) || await SaveChangesAsync(cancellation),
            cancellation);
    }

    /// <summary>Removes all dead letters.</summary>
    /// <returns>False when they may not have been removed.</returns>
    public ValueTask<bool> DiscardLettersAsync(CancellationToken cancellation) => InTurnAsync(
        async () =>
        {
            Change(static ledger => ledger.ForgetLetters());
            _mustRecount = true;
            return await ProposeAsync([DeadLetters.RemoveAll(Name)], progress: null, cancellation)
                && await SaveChangesAsync(cancellation);
        },
        cancellation);

    private async ValueTask<bool> InTurnAsync(Func<ValueTask<bool>> save, CancellationToken cancellation)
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
            return !Over.IsCancellationRequested && await save();
        }
        finally
        {
            _ = _saving.Release();
        }
    }

    private async Task SaveOftenAsync()
    {
        while (true)
        {
            await _ticked.Next.WaitAsync(Over);
            var savesReach = Interlocked.Exchange(ref _savesReach, false);
            if (savesReach)
            {
                TellIfStopped();
                TellIfForgotten();
                Change(IsolateFailingKeys);
            }

            var hasLetters = Change(static ledger => ledger.Revived.Count > 0 || ledger.Dying.Any());
            _ = await SaveAsync(Over, savesReach || hasLetters);
        }
    }

    /// <summary>Keeps failing keys from using up the history or the window of all other keys.</summary>
    private void IsolateFailingKeys(Ledger ledger)
    {
        if (_services.KeptHistory is { } kept)
        {
            // The margin covers a running attempt, and writing the letters.
            var age = kept > Definition.Hold ? kept : Definition.Hold;
            var margin = TimeSpan.FromTicks(Math.Min(age.Ticks / 10, TimeSpan.TicksPerHour));
            ledger.Expire((_services.Consensus.Clock.GetUtcNow() - age + margin).ToUnixTimeMilliseconds() * 1000);
        }

        if (!Definition.IsTotal && _services.Consensus.StateVersion >= EntryFormats.OfSubscriptionInfo)
        {
            ledger.Window.ParkBlockedLanes();
        }
    }

    private void TellIfStopped()
    {
        using var rows = Store.Read();
        PauseIfUnfit(rows);
        var (isLost, pause) = Look(ledger => (_isLost, ledger.Pause));
        var reason = isLost ? "history was dropped before it was delivered" : pause;
        if (reason is not null && reason != _toldReason)
        {
            LogStopped(_services.Log, Name, isLost ? "lost" : "paused", reason);
        }

        _toldReason = reason;
    }

    private void TellIfForgotten()
    {
        if (!_hasToldOfForgetting && Look(static ledger => ledger.Window.HasForgotten))
        {
            _hasToldOfForgetting = true;
            LogForgotten(_services.Log, Name);
        }
    }

    private async ValueTask<bool> SaveChangesAsync(CancellationToken cancellation)
    {
        while (true)
        {
            RecountLettersIfUnsure();
            using var memory = ReserveForLetters();
            var (dying, letters, pieces) = PrepareLetters(memory);
            // A change may be too long for one entry, so its pieces are written first. The letter's row comes last, and
            // makes them count.
            while (pieces.Sum(static piece => (long)piece.Value.Length) > 2 * DeadLetters.PieceBytes)
            {
                var bytes = 0L;
                var part = pieces.TakeWhile(
                    piece => (bytes += piece.Value.Length) <= 2 * DeadLetters.PieceBytes).ToList();
                if (!await ProposeAsync(part, progress: null, cancellation))
                {
                    return false;
                }

                pieces.RemoveRange(0, part.Count);
            }

            var (version, progress, revived) = Look(
                ledger => (ledger.Version, ledger.ToProgress(dying), ledger.Revived.Take(LettersAtOnce).ToList()));
            var revivedLetters = FindLetters(revived);
            _mustRecount |= revived.Count > 0;
            List<Operation> rows =
            [
                .. revived.SelectMany(place => DeadLetters.Remove(Name, place)),
                .. pieces,
                .. letters.Select(letter => DeadLetters.Write(Name, letter)),
            ];
            if (rows.Count == 0 && version == _savedVersion && (progress.Reached, progress.Next) == _savedReach)
            {
                return true;
            }

            if (!await ProposeAsync(rows, progress, cancellation))
            {
                return false;
            }

            _savedVersion = version;
            _savedReach = (progress.Reached, progress.Next);
            if (rows.Count == 0)
            {
                return true;
            }

            _letters.Add(-revivedLetters.Count, -revivedLetters.Sum(static letter => (long)letter.Bytes));
            _mustRecount = false;
            Change(ledger =>
            {
                _storedLetters = (_letters.Count, _letters.Bytes);
                ledger.Revived.ExceptWith(revived);
                ledger.Bury(dying);
                if (letters.Count > 0)
                {
                    _ = HasRoomForLetter(ledger);
                }
            });
        }
    }

    /// <summary>Writes rows and progress together, and only in this term and under this definition.</summary>
    private async ValueTask<bool> ProposeAsync(
        IEnumerable<Operation> rows, SubscriptionProgress? progress, CancellationToken cancellation)
    {
        var part = progress is null ? ProgressPart.None : ProgressPart.Position;
        var save = new Operation.SaveProgress(Name, part, progress?.ToArray(), _term, Revision);
        using var timeout = new TimeLimit(_proposalTimeout, _services.Time, cancellation);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, Over);
        var transaction = EntryCodec.EncodeTransaction(Transaction.Of([save, .. rows]));
        var proposal = await _services.Consensus.ProposeAsync(transaction, Durability.Quorum, limit.Token);
        if (proposal is Proposal.Done { Outcome: Outcome.Failed { Kind: FailureKind.TableChanged } })
        {
            End();
        }

        return proposal is Proposal.Done { Outcome: Outcome.Transacted };
    }
}
