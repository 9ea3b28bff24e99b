using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// A running subscription on the leader. This part prepares, counts and replays its dead letters: the events whose last
/// attempt has failed. A letter is one row of metadata, plus further rows (its pieces) with a copy of the event.
/// <para>
/// The ledger is the delivery state in memory, which <c>WithLedger</c> reads and <c>Change</c> changes under a lock. A
/// letter passes through three of its sets. In <c>PendingDeadLetters</c> it waits to be written. A replay puts it into
/// <c>Window.Letters</c>, for another delivery. After that it waits in <c>RedeliveredLetters</c> to be removed.
/// </para>
/// </content>
internal sealed partial class Subscription
{
    private const string HowToResume = "replay or discard them, and resume it";

    // Counts the stored dead letters and those that are being written. Only the task that saves changes it.
    private readonly LetterTally _letters;

    // A transaction that changes letters was proposed, and is not known to be applied. So _letters may be wrong, and
    // must be counted from the rows again.
    private bool _mustRecount;

    // Counts only the dead letters that are stored, for the status. Guarded by _gate.
    private (int Count, long Bytes) _storedLetters;

    /// <summary>
    /// Opens a reservation of memory for dead letters that are listed or written. The pool gives each name a share.
    /// This uses another name than the deliveries, so that webhook requests that hang block neither listing nor
    /// writing.
    /// </summary>
    public Reservation ReserveForLetters() => _services.Budgets.SubscriptionEvents.Open($"{BudgetOwner}/letters");

    /// <summary>Delivers all dead letters again. No letter is written or removed meanwhile.</summary>
    /// <returns>
    /// True if the replay has started; false if the node lacks the memory; null if the call was cancelled, or the
    /// subscription has stopped on this node.
    /// </returns>
    public async ValueTask<bool?> ReplayLettersAsync(CancellationToken cancellation)
    {
        // This stays null if the function below never runs. Its own result, true, is not used.
        bool? fits = null;
        _ = await UnderSaveLockAsync(
            () =>
            {
                fits = TryStartReplay();
                return new(true);
            },
            cancellation
        );
        return fits;
    }

    /// <summary>
    /// Whether an event has ended as a dead letter: it has left the window, no replay has delivered it, and its letter
    /// is stored. Call it under the lock.
    /// </summary>
    public bool IsDead(Ledger ledger, EventPosition position) =>
        ledger.Window.Find(position) is null
        && !ledger.RedeliveredLetters.Contains(position)
        && FindLetters([position]).Count > 0;

    /// <returns>False if the node lacks the memory for the letters.</returns>
    private bool TryStartReplay()
    {
        // The letters that an earlier replay has put into the window have their memory already.
        if (!WithLedger(ledger => ledger.Window.HasMemoryForLetters(_letters.Count - ledger.Window.Letters.Count)))
        {
            return false;
        }

        using var rows = Store.Read();
        var letters = DeadLetters
            .Read(rows, Name)
            .Select(static letter => (letter.ToPosition(), letter.ToMetadata()))
            .ToList();
        Change(ledger => ledger.Replay(letters));
        return true;
    }

    /// <summary>Counts the stored dead letters, and gives those that are being replayed their metadata.</summary>
    private void LoadLetters(IRowReader rows)
    {
        var count = 0;
        var bytes = 0L;
        foreach (var letter in DeadLetters.Read(rows, Name))
        {
            count++;
            bytes += letter.Bytes;
            lock (_gate)
            {
                // Saved progress has only the position of a replayed letter. For a known one, AddLetter adds the rest.
                if (_ledger.Window.Find(letter.ToPosition()) is { IsLetter: true })
                {
                    _ledger.Window.AddLetter(letter.ToPosition(), letter.ToMetadata());
                }
            }
        }

        _letters.Set(count, bytes);
        lock (_gate)
        {
            _storedLetters = (count, bytes);
        }
    }

    private void RecountLettersIfUnsure()
    {
        if (_mustRecount)
        {
            using var rows = Store.Read();
            LoadLetters(rows);
            _mustRecount = false;
        }
    }

    private List<DeadLetter> FindLetters(List<EventPosition> positions)
    {
        if (positions.Count == 0)
        {
            return [];
        }

        using var rows = Store.Read();
        return [.. positions.Select(position => DeadLetters.Find(rows, Name, position)).OfType<DeadLetter>()];
    }

    /// <summary>
    /// Builds the rows for the next batch of events that are to become dead letters. It returns the events, their
    /// letters, and the pieces of their changes. Events beyond the batch or the limits wait for a later call.
    /// </summary>
    private (HashSet<PendingEvent> Events, List<DeadLetter> Letters, List<Operation.Put> Pieces) PrepareLetters(
        Reservation memory
    )
    {
        HashSet<PendingEvent> events = [];
        List<DeadLetter> letters = [];
        List<Operation.Put> pieces = [];
        var candidates = WithLedger(static ledger => ledger.PendingDeadLetters.Take(MaxLettersPerTransaction).ToList());
        // While a disk is low, no letter is written, and the keys wait.
        if (candidates.Count == 0 || _services.IsDiskLow())
        {
            return (events, letters, pieces);
        }

        using var rows = Store.Read();
        using var renderer = new EventRenderer(Name, Ids, rows, _services.Tables, memory);

        // A new letter must pass two limits. The subscription's own is checked before the event is rendered. The quota
        // of the token that owns it is checked afterwards, because that needs the length. Once either is reached, this
        // batch takes no further new letter.
        var isAtLimit = false;
        // Stop when the batch is full, or when the renderer was denied the memory for an event.
        foreach (var pending in candidates.TakeWhile(_ => renderer is { Bytes: < BatchBytes, DeniedBytes: 0 }))
        {
            // A replayed event that failed again already has a letter. Only its metadata is rewritten, so the limits
            // do not apply to it.
            var stored = DeadLetters.Find(rows, Name, pending.Position);
            var isNew = stored is null;
            if (isNew && !isAtLimit)
            {
                var anotherFits = Change(PauseUnlessLetterFits);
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
            pieces.AddRange(isNew ? DeadLetters.WriteChange(Name, pending.Position, change) : []);
            _ = events.Add(pending);
        }

        return (events, letters, pieces);
    }

    private DeadLetter LetterOf(PendingEvent pending, int changeBytes) =>
        new(
            pending.Position.Revision,
            pending.Position.Position,
            pending.Metadata!.Time,
            pending.Metadata.Lane,
            changeBytes,
            At: _services.Time.GetUtcNow(),
            Attempts: pending.Attempts,
            Why: pending.Why ?? "its attempts ran out"
        );

    /// <summary>
    /// Counts a new letter against the quota of the token that owns the subscription, which depends on the table's own
    /// quota. If that is used up, it pauses the subscription and returns false.
    /// </summary>
    private bool TryCountLetter(IRowReader rows, string table, int bytes)
    {
        var tableQuota = _services.Tables.FindWithQuota(rows, table, rows.Position.Revision)?.Definition.MaxBytes;
        if (_services.LetterQuota.TryAdd(_letters, table, tableQuota, bytes) is { } exceeded)
        {
            Change(ledger => PauseUnlessReplaying(ledger, exceeded));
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
        var fits = _letters.Count < factor * DeadLetters.MaxCount && _letters.Bytes < factor * DeadLetters.MaxBytes;
        if (!fits)
        {
            ledger.PauseFor($"it has as many dead letters as it may: {HowToResume}");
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
