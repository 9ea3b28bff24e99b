using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Prepares, counts and replays a subscription's dead letters: the events whose last attempt has failed. A letter is
/// one row of metadata, plus further rows (its pieces) with a copy of the event. Only <see cref="ProgressSaver"/>
/// changes them, under its own lock. Each save calls <c>RecountIfUnsure</c> and <c>Prepare</c>, proposes the rows, and
/// calls <c>OnSaved</c> once they are applied.
/// </summary>
/// <remarks>
/// The ledger is the subscription's delivery state in memory, and its window has the unfinished events. A letter passes
/// through three of the ledger's sets:
/// <list type="number">
/// <item><c>PendingDeadLetters</c>: it waits to be written.</item>
/// <item><c>Window.Letters</c>: a replay has queued it again, or it blocks its key (<c>StopsOnFailure</c>).</item>
/// <item><c>RedeliveredLetters</c>: it was delivered after all, and its rows wait to be removed.</item>
/// </list>
/// </remarks>
internal sealed class LetterKeeper(Subscription subscription, SubscriptionServices services)
{
    /// <summary>The maximum number of dead letters that one transaction writes, and that it removes.</summary>
    public const int MaxPerTransaction = 200;

    private const string HowToResume = "replay or discard them, and resume the subscription";

    // Counts the stored dead letters and those that are being written.
    private readonly LetterTally _tally = new(
        subscription.Owner.HasQuota ? subscription.Owner.Token : null,
        subscription.Definition.Table
    );

    // A transaction that changes letters was proposed, and is not known to be applied. So _tally may be wrong, and
    // must be counted from the rows again.
    private bool _mustRecount;

    /// <summary>Counts only the letters that are stored, for the status. Guarded by the ledger's lock.</summary>
    public (int Count, long Bytes) Stored { get; private set; }

    /// <summary>Reads the stored letters, when the subscription starts.</summary>
    public void Load(IRowReader rows)
    {
        Recount(rows);
        services.LetterQuota.Track(subscription.Name, _tally);

        // A letter that still has no metadata was deleted after the former leader began to replay it.
        subscription.Ledger.Use(static ledger =>
            ledger.Window.Letters.Where(static letter => letter.Metadata is null).ToList().ForEach(ledger.Window.Finish)
        );
    }

    /// <summary>
    /// Has the letters counted again unless <see cref="OnSaved"/> follows. Call it before proposing to remove letters,
    /// because the outcome may be unknown.
    /// </summary>
    public void RequireRecount() => _mustRecount = true;

    /// <summary>
    /// Opens a memory reservation for listing or writing dead letters. It uses a share of the pool of its own, so that
    /// deliveries to a webhook that hangs can't use up the memory for letters.
    /// </summary>
    public Reservation Reserve() => services.Budgets.SubscriptionEvents.Open($"{subscription.BudgetOwner}/letters");

    /// <summary>
    /// Whether an event has ended as a dead letter: it has left the window, no replay has delivered it, and its letter
    /// is stored. A worker can no longer report such an event as done. Call it under the ledger's lock.
    /// </summary>
    public bool IsDead(Ledger ledger, EventPosition position) =>
        ledger.Window.Find(position) is null
        && !ledger.RedeliveredLetters.Contains(position)
        && Find([position]).Count > 0;

    /// <summary>Queues all stored dead letters for another delivery.</summary>
    /// <returns>False if the node lacks the memory for the letters.</returns>
    public bool TryStartReplay()
    {
        // The letters that an earlier replay has put into the window have their memory already.
        if (
            !subscription.Ledger.Use(ledger =>
                ledger.Window.HasMemoryForLetters(_tally.Count - ledger.Window.Letters.Count)
            )
        )
        {
            return false;
        }

        using var rows = services.Hub.Store.Read();
        var letters = DeadLetters
            .Read(rows, subscription.Name)
            .Select(static letter => (letter.ToPosition(), letter.ToMetadata()))
            .ToList();
        subscription.Ledger.Change(ledger => ledger.Replay(letters));
        return true;
    }

    public void RecountIfUnsure()
    {
        if (_mustRecount)
        {
            using var rows = services.Hub.Store.Read();
            Recount(rows);
            _mustRecount = false;
        }
    }

    public List<DeadLetter> Find(List<EventPosition> positions)
    {
        if (positions.Count == 0)
        {
            return [];
        }

        using var rows = services.Hub.Store.Read();
        return
        [
            .. positions.Select(position => DeadLetters.Find(rows, subscription.Name, position)).OfType<DeadLetter>(),
        ];
    }

    /// <summary>
    /// Builds the rows for the next batch of events that are to become dead letters. It returns the events, their
    /// letters, and the pieces of their changes. Events beyond the batch or the limits wait for a later call.
    /// </summary>
    public (HashSet<PendingEvent> Events, List<DeadLetter> Letters, List<Operation.Put> Pieces) Prepare(
        Reservation memory
    )
    {
        HashSet<PendingEvent> events = [];
        List<DeadLetter> letters = [];
        List<Operation.Put> pieces = [];
        var candidates = subscription.Ledger.Use(static ledger =>
            ledger.PendingDeadLetters.Take(MaxPerTransaction).ToList()
        );
        // While a disk is low, no letter is written, and the keys wait.
        if (candidates.Count == 0 || services.IsDiskLow())
        {
            return (events, letters, pieces);
        }

        using var rows = services.Hub.Store.Read();
        using var renderer = new EventRenderer(subscription.Name, subscription.Ids, rows, services.Tables, memory);

        // A new letter must pass two limits. The subscription's own is checked before the event is rendered. The quota
        // of the token that owns it is checked afterwards, because that needs the length. Once either is reached, this
        // batch takes no further new letter.
        var isAtLimit = false;
        // Stop when the batch is full, or when the renderer was denied the memory for an event.
        foreach (
            var pending in candidates.TakeWhile(_ => renderer is { Bytes: < Subscription.BatchBytes, DeniedBytes: 0 })
        )
        {
            // A replayed event that failed again already has a letter. Only its metadata is rewritten, so the limits
            // do not apply to it.
            var stored = DeadLetters.Find(rows, subscription.Name, pending.Position);
            var isNew = stored is null;
            if (isNew && !isAtLimit)
            {
                var anotherFits = subscription.Ledger.Change(PauseUnlessLetterFits);
                isAtLimit = !anotherFits;
            }

            // A new letter beyond the limits waits, and so does an event whose change can't be rendered now.
            if ((isNew && isAtLimit) || renderer.ChangeOf(pending) is not { } change)
            {
                continue;
            }

            if (isNew && !TryCountLetter(rows, pending.Metadata!.Table, change.Length))
            {
                isAtLimit = true;
                continue;
            }

            letters.Add(LetterOf(pending, stored?.Bytes ?? change.Length));
            pieces.AddRange(isNew ? DeadLetters.WriteChange(subscription.Name, pending.Position, change) : []);
            _ = events.Add(pending);
        }

        return (events, letters, pieces);
    }

    /// <summary>Updates the counts of dead letters after a transaction, and lets their keys continue.</summary>
    /// <param name="written">The events that it wrote as letters. They were counted when they were prepared.</param>
    /// <param name="redelivered">The events that a replay has delivered.</param>
    /// <param name="removed">The letters that those had, and that the transaction removed.</param>
    public void OnSaved(HashSet<PendingEvent> written, List<EventPosition> redelivered, List<DeadLetter> removed)
    {
        _tally.Add(-removed.Count, -removed.Sum(static letter => (long)letter.Bytes));
        _mustRecount = false;
        subscription.Ledger.Change(ledger =>
        {
            Stored = (_tally.Count, _tally.Bytes);
            ledger.RedeliveredLetters.ExceptWith(redelivered);
            ledger.OnDeadLettersWritten(written);

            if (written.Count > 0)
            {
                _ = PauseUnlessLetterFits(ledger);
            }
        });
    }

    /// <summary>Counts the stored dead letters, and gives those that are being replayed their metadata.</summary>
    private void Recount(IRowReader rows)
    {
        var (count, bytes) = (0, 0L);
        foreach (var letter in DeadLetters.Read(rows, subscription.Name))
        {
            count++;
            bytes += letter.Bytes;
            subscription.Ledger.Use(ledger =>
            {
                // Saved progress has only the position of a replayed letter. For a known one, AddLetter adds the rest.
                if (ledger.Window.Find(letter.ToPosition()) is { IsLetter: true })
                {
                    ledger.Window.AddLetter(letter.ToPosition(), letter.ToMetadata());
                }
            });
        }

        _tally.Set(count, bytes);
        _ = subscription.Ledger.Use(_ => Stored = (count, bytes));
    }

    private DeadLetter LetterOf(PendingEvent pending, int changeBytes) =>
        new(
            pending.Position.Revision,
            pending.Position.Position,
            pending.Metadata!.Time,
            pending.Metadata.Lane,
            changeBytes,
            At: services.Time.GetUtcNow(),
            Attempts: pending.Attempts,
            Why: pending.Why ?? "all delivery attempts failed"
        );

    /// <summary>
    /// Counts a new letter against the quota of the token that owns the subscription, which depends on the table's own
    /// quota. If that is used up, it pauses the subscription and returns false.
    /// </summary>
    private bool TryCountLetter(IRowReader rows, string table, int bytes)
    {
        var tableQuota = services.Tables.FindWithQuota(rows, table, rows.Position.Revision)?.Definition.MaxBytes;
        if (services.LetterQuota.TryAdd(_tally, table, tableQuota, bytes) is { } exceeded)
        {
            subscription.Ledger.Change(ledger => PauseUnlessReplaying(ledger, exceeded));
            return false;
        }

        // The letter is counted before it is written, and that write may fail.
        _mustRecount = true;
        return true;
    }

    /// <summary>Whether another dead letter is allowed. If not, it pauses the subscription.</summary>
    private bool PauseUnlessLetterFits(Ledger ledger)
    {
        // The limits are doubled during a replay, which must continue even if new letters are written before the
        // delivered ones are removed.
        var factor = ledger.Window.Letters.Count > 0 ? 2 : 1;
        var fits = _tally.Count < factor * DeadLetters.MaxCount && _tally.Bytes < factor * DeadLetters.MaxBytes;
        if (!fits)
        {
            ledger.PauseFor($"it has reached its limit of dead letters: {HowToResume}");
        }

        return fits;
    }

    /// <summary>Pauses the subscription, unless a replay is running, which frees quota.</summary>
    private static void PauseUnlessReplaying(Ledger ledger, string reason)
    {
        if (ledger.Window.Letters.Count == 0 && ledger.RedeliveredLetters.Count == 0)
        {
            ledger.PauseFor($"{reason}: {HowToResume}");
        }
    }
}
