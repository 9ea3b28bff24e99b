using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Writes a subscription's progress and its dead letters to the Raft log, so that a new leader continues from there.
/// The progress comes from the ledger, the delivery state in the leader's memory. A dead letter is a stored copy of an
/// event whose last attempt has failed.
/// </summary>
/// <remarks>
/// Workers' requests save their claims and verdicts, and <c>SubscriptionUpkeep</c> saves at each tick. A save normally
/// happens only if the ledger's <c>Version</c> has risen. With <c>savesPosition</c> it also happens for dead letters to
/// write or remove, and for a position that has merely moved past changes which are no events of this subscription.
/// That is less urgent, but the subscription would otherwise hold their history.
/// </remarks>
/// <param name="keeper">Builds and counts the rows of dead letters.</param>
/// <param name="loaded">The progress that the store had when the subscription started.</param>
#pragma warning disable CA1001 // The semaphore has no handle, and late callers may still use it.
internal sealed class ProgressSaver(
    Subscription subscription,
    LetterKeeper keeper,
    SubscriptionProgress loaded,
    long term,
    SubscriptionServices services
)
#pragma warning restore CA1001
{
    /// <summary>The maximum bytes of dead letters' changes in one transaction.</summary>
    private const int MaxPieceBytesPerTransaction = 2 * DeadLetters.PieceBytes;

    private static readonly TimeSpan _proposalTimeout = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _saving = new(1, 1);
    private readonly ProgressWriter _progressWriter = new();

    private SavedState _saved = new(loaded.Reached, loaded.Next, Version: 0);

    /// <summary>Saves all that has changed so far. Callers that come together share a transaction.</summary>
    /// <param name="cancellation">Cancelled when the caller waits no longer.</param>
    /// <param name="savesPosition">Whether to look for work even if the ledger's version is saved already.</param>
    /// <returns>False when it may not have been saved.</returns>
    public ValueTask<bool> SaveAsync(CancellationToken cancellation, bool savesPosition = false)
    {
        var version = subscription.Ledger.Use(static ledger => ledger.Version);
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
                subscription.Ledger.Change(static ledger => ledger.ForgetLetters());
                keeper.RequireRecount();
                return await ProposeAsync([DeadLetters.RemoveAll(subscription.Name)], progress: null, cancellation)
                    && await SaveChangesAsync(cancellation);
            },
            cancellation
        );

    /// <summary>Delivers all dead letters again. No letter is written or removed meanwhile.</summary>
    /// <returns>
    /// True if the replay has started; false if the node lacks the memory; null if the call was cancelled, or the
    /// subscription has stopped on this node.
    /// </returns>
    public async ValueTask<bool?> ReplayLettersAsync(CancellationToken cancellation)
    {
        var fits = false;
        var hasRun = await UnderSaveLockAsync(
            () =>
            {
                fits = keeper.TryStartReplay();
                return new(true);
            },
            cancellation
        );
        return hasRun ? fits : null;
    }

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
            return !subscription.Stopped.IsCancellationRequested && await save();
        }
        finally
        {
            _ = _saving.Release();
        }
    }

    // Saves the progress together with new dead letters and the removal of redelivered ones. One transaction takes a
    // limited number of letters, so it repeats until none is left. Returns false if something may not have been saved.
    private async ValueTask<bool> SaveChangesAsync(CancellationToken cancellation)
    {
        while (true)
        {
            keeper.RecountIfUnsure();
            using var memory = keeper.Reserve();

            // A dead letter is a row of metadata, plus further rows (pieces) with a copy of its change.
            var (becomingLetters, letters, pieces) = keeper.Prepare(memory);

            // The letters' changes may be too long for one entry, so some of their pieces are written ahead. A piece
            // has no effect until its letter's row exists, which comes last.
            while (pieces.Sum(static piece => (long)piece.Value.Length) > MaxPieceBytesPerTransaction)
            {
                if (!await ProposeAsync(TakeFirstPieces(pieces), progress: null, cancellation))
                {
                    return false;
                }
            }

            if (letters.Count == 0 && subscription.Ledger.Use(IsSaved))
            {
                return true;
            }

            // Redelivered letters are those that a replay has delivered, and whose rows must now be removed.
            var (state, progress, redelivered) = subscription.Ledger.Use(ledger =>
                (
                    StateOf(ledger),
                    _progressWriter.Encode(ledger, becomingLetters),
                    ledger.RedeliveredLetters.Take(LetterKeeper.MaxPerTransaction).ToList()
                )
            );
            var lettersToRemove = keeper.Find(redelivered);
            if (redelivered.Count > 0)
            {
                keeper.RequireRecount();
            }

            List<Operation> rows =
            [
                .. redelivered.SelectMany(position => DeadLetters.Remove(subscription.Name, position)),
                .. pieces,
                .. letters.Select(letter => DeadLetters.Write(subscription.Name, letter)),
            ];
            if (!await ProposeAsync(rows, progress, cancellation))
            {
                return false;
            }

            // The store has this save, so the next one may list only what has changed since.
            _progressWriter.Confirm();
            _saved = state;
            if (rows.Count == 0)
            {
                // No letters were written or removed, so none is left for another round.
                return true;
            }

            keeper.OnSaved(becomingLetters, redelivered, lettersToRemove);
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
        var save = new Operation.SaveProgress(subscription.Name, part, progress?.Content, term, subscription.Revision);
        using var timeout = new TimeLimit(_proposalTimeout, services.Time, cancellation);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, subscription.Stopped);
        var transaction = EntryCodec.EncodeTransaction(Transaction.Of([save, .. rows]));
        var proposal = await services.Consensus.ProposeAsync(transaction, Durability.Quorum, limit.Token);
        // The definition or the term has changed, so this instance is outdated and must be loaded again.
        if (proposal.IsTableChanged())
        {
            subscription.End();
        }

        return proposal is Proposal.Done { Outcome: Outcome.Transacted };
    }

    /// <summary>Identifies a state of the ledger, to tell whether it has changed since the last save.</summary>
    /// <param name="Reached">How far the change log was read. It also moves past changes that are no events.</param>
    /// <param name="Next">The oldest revision that is still needed.</param>
    /// <param name="Version">The ledger's version, which rises with each change that must be saved.</param>
    private readonly record struct SavedState(EventPosition Reached, long Next, long Version);
}
