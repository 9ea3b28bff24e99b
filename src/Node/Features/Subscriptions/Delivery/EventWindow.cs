using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The window: the unfinished events of a subscription that the leader has in memory. The rest of a backlog stays in
/// the change log, so memory does not grow with it. Events are queued in lanes, by default one for each key, and each
/// lane is delivered in order. A blocked lane can be parked: its backlog is dropped from the window and read again
/// later. Besides changes, the window has the dead letters that are being replayed. Not thread-safe.
/// </summary>
/// <remarks>
/// The reader of the change log calls <see cref="Add"/>, and a second reader calls <see cref="Refill"/> for the parked
/// lanes. The subscription hands events out with <see cref="Claim"/>, and removes them with <see cref="Finish"/>.
/// <para>
/// EventWindow.Progress.cs saves the window, and EventWindow.Loading.cs restores it on a new leader. For example, the
/// window has the events 1 to 9, of which 1 to 4 were handed out, and 1 and 3 are finished. A save lists 2 and 4, and
/// says that reading continues at 5. The events 5 to 9 are "unlisted" (<c>_unlisted</c>), because they can simply be
/// read again. <c>IncludeInProgress</c> lists an event and all earlier ones. <c>MarkChanged</c> notes a listed event
/// for the next save, and ignores an unlisted one.
/// </para>
/// <para>
/// A new leader restores 2 and 4 as "saved events", which have only their positions. Its reader starts at 2, supplies
/// their keys and lanes, and skips 3.
/// </para>
/// </remarks>
internal sealed partial class EventWindow
{
    /// <summary>The maximum number of unfinished events in memory, besides those that wait for a retry.</summary>
    public const int MaxEvents = 10_000;

    /// <summary>
    /// The maximum number of keys that wait for a retry. A snapshot of the progress lists them all in one log entry,
    /// which this keeps to a few MiB.
    /// </summary>
    public const int MaxWaitingKeys = 120_000;

    public const int MaxBytes = 8 << 20;

    /// <summary>About how much memory an event takes with its lane, besides its key.</summary>
    public const int EventBytes = 512;

    /// <summary>
    /// How many events of a parked lane stay in the window, unless its first one has failed: enough for the longest
    /// batch.
    /// </summary>
    public const int LaneEvents = 1000;

    private const int ParkedLaneBytes = 128;

    /// <summary>With this many ready events, no more need to be read.</summary>
    private const int EnoughReady = 2000;

    // The events from the change log, and the dead letters that are being replayed ("letters").
    private readonly SortedDictionary<EventPosition, PendingEvent> _changes = [];
    private readonly SortedDictionary<EventPosition, PendingEvent> _letters = [];

    // Its part of the node's memory; null for no limit.
    private readonly WindowBudget? _budget;

    // A hash of the options that assign events to lanes. It is saved, because other options give other lane numbers.
    private readonly ulong _laneRule;

    // Saved progress has only the positions of its events. These are the saved events whose key and lane a new leader
    // has yet to read from the change log.
    private readonly Queue<PendingEvent> _awaitingMetadata = new();

    // Every event before this position was read, or belongs to a parked lane.
    private EventPosition _readUpTo;

    // Every event that was ever handed out is before this position. A save lists the unfinished ones before it.
    private EventPosition _listedUpTo;

    private long _eventBytes;

    // Whether the last call of ParkBlockedLanes left the window at its limit.
    private bool _isFullAfterParking;

    /// <summary>The queues of the events, which decide what can be handed out.</summary>
    public Lanes Lanes { get; }

    /// <summary>The parked lanes, each with the position from which it must be read again.</summary>
    public ParkedLanes Parked { get; } = new();

    /// <summary>The events of the change log, oldest first.</summary>
    public IEnumerable<PendingEvent> Changes => _changes.Values;

    public IEnumerable<PendingEvent> Events => _changes.Values.Concat(_letters.Values);

    public IReadOnlyCollection<PendingEvent> Letters => _letters.Values;

    /// <summary>Whether its events are being consumed. It then gets more of the node's memory.</summary>
    public bool HasConsumers { get; set; }

    /// <summary>
    /// Whether it has discarded saved progress for lack of memory. Finished events are then delivered again.
    /// </summary>
    public bool HasDiscardedProgress { get; private set; }

    public long Bytes => _eventBytes + ((long)ParkedLaneBytes * Parked.Count);

    /// <summary>
    /// Whether all saved events have their lanes. Before that, a saved claim may hold a key that looks free.
    /// </summary>
    public bool IsLoaded => _awaitingMetadata.Count == 0;

    /// <summary>Whether the reader should pause. It never does while saved events still lack their lanes.</summary>
    public bool IsFull => IsLoaded && (IsAtLimit || Lanes.Ready >= EnoughReady);

    /// <summary>
    /// Whether a paused reader should continue. It waits until half of the ready events are gone, or it would open the
    /// change log again for each event that is taken.
    /// </summary>
    public bool NeedsEvents => !IsFull && Lanes.Ready <= EnoughReady / 2;

    /// <summary>Whether <see cref="BeginRefill"/> has a lane to check.</summary>
    public bool MayNeedRefill => IsLoaded && Parked is { HasCandidates: true, IsRefilling: false };

    /// <summary>The first position that it needs from the change log.</summary>
    public EventPosition NextNeeded => _awaitingMetadata.TryPeek(out var first) ? first.Position : _readUpTo;

    /// <summary>The oldest change that it holds; null for none.</summary>
    public PendingEvent? Oldest => _changes.Count > 0 ? _changes.First().Value : null;

    /// <summary>The oldest revision that is still needed: by the oldest change, the reader, or a parked lane.</summary>
    public long Next => Math.Min((Oldest?.Position ?? _readUpTo).Revision, Parked.OldestRevision);

    /// <summary>Whether failed events fill the window, so that the events of other keys are not read.</summary>
    public bool IsBlockedByFailures =>
        _isFullAfterParking && Lanes.Ready == 0 && 2 * Lanes.Waiting > _changes.Count && IsAtLimit;

    // Events that wait for a retry have a limit of their own, so that they leave the window to the other keys. Parked
    // lanes count only against the pool: their memory is freed by reading, so they must not prevent it.
    private bool IsAtLimit =>
        _changes.Count - Lanes.Waiting >= MaxEvents
        || _eventBytes - ((long)EventBytes * Lanes.Waiting) - Lanes.WaitingKeyBytes >= MaxBytes
        || Lanes.Waiting >= MaxWaitingKeys
        || _budget?.MayGrow(_eventBytes, HasConsumers) == false;

    public PendingEvent? Find(EventPosition position) =>
        _changes.GetValueOrDefault(position) ?? _letters.GetValueOrDefault(position);

    /// <summary>Whether an event at this position can have been handed out.</summary>
    public bool HasPassed(EventPosition position) => position < _readUpTo;

    /// <summary>Adds the next event of the change log, unless it is already finished or its lane is parked.</summary>
    public void Add(EventPosition position, EventMetadata metadata)
    {
        ReadUpTo(position);
        // Without memory for the next saved event, all events from here on are read as new, even the finished ones.
        if (IsNextSavedEvent(position) && !HasMemoryForSavedEvent)
        {
            HasDiscardedProgress = true;
            DiscardFrom(position);
        }

        // The event is one of three kinds: a saved one that lacked its metadata, a new one, or one that was finished
        // under the former leader. The last kind is skipped, and so is a new event of a parked lane.
        var isNew = position >= _readUpTo;
        if (IsNextSavedEvent(position))
        {
            SetMetadata(_awaitingMetadata.Dequeue(), metadata);
        }
        else if (isNew && !Parked.Contains(metadata.Lane))
        {
            AddChange(position, metadata);
        }

        _readUpTo = EventPosition.Max(_readUpTo, position.Next);
    }

    /// <summary>
    /// Records that there are no more events before a position. Saved events before it are finished, because a changed
    /// filter has left them out.
    /// </summary>
    public void ReadUpTo(EventPosition position)
    {
        while (_awaitingMetadata.TryPeek(out var saved) && saved.Position < position)
        {
            Finish(_awaitingMetadata.Dequeue());
        }

        _readUpTo = EventPosition.Max(_readUpTo, position);
    }

    /// <summary>
    /// Frees memory when the window is at its limit, by parking the lanes that are blocked by a failed event, or are
    /// very long.
    /// </summary>
    public void ParkBlockedLanes(bool hasTotalOrder = false)
    {
        // With a total order, no other key would gain.
        if (IsLoaded && IsAtLimit && !hasTotalOrder)
        {
            ParkBacklogs();
        }

        _isFullAfterParking = IsLoaded && IsAtLimit;
    }

    private void ParkBacklogs()
    {
        // A lane whose first event has failed keeps only that event. A lane with more than 2,000 events keeps 1,000.
        // The first event that Trim removes is where the lane is read again later.
        foreach (var (lane, hasFailed) in Lanes.Backlogs(longerThan: 2 * LaneEvents))
        {
            // The number of parked lanes is limited too.
            if (Parked.Count >= MaxWaitingKeys && !Parked.Contains(lane))
            {
                continue;
            }

            if (Lanes.Trim(lane, keep: hasFailed ? 1 : LaneEvents) is [var first, ..] removed)
            {
                Parked.Park(lane, first.Position);
                removed.ForEach(RemoveFromWindow);
            }
        }
    }

    /// <summary>Begins to refill the parked lanes that have no changes left. Dead letters do not count.</summary>
    /// <returns>Where to read from; null when there is none.</returns>
    public EventPosition? BeginRefill() => IsLoaded ? Parked.BeginRefill(lane => Lanes.ChangesOf(lane) == 0) : null;

    /// <summary>Adds an event that was read again for the parked lanes.</summary>
    public void Refill(EventPosition position, EventMetadata metadata)
    {
        RefilledUpTo(position);
        if (Parked.Accepts(metadata.Lane, position))
        {
            if (Lanes.ChangesOf(metadata.Lane) < LaneEvents)
            {
                AddChange(position, metadata);
            }
            else
            {
                // The lane has enough for now. A later refill continues here.
                Parked.Park(metadata.Lane, position);
            }
        }

        RefilledUpTo(position.Next);
    }

    /// <summary>
    /// Records that the second reader has read everything before a position. Once it has caught up with the first
    /// reader (<c>_readUpTo</c>), its lanes are complete and no longer parked, which frees their memory.
    /// </summary>
    public void RefilledUpTo(EventPosition position)
    {
        Parked.Advance(position, _readUpTo);
        _budget?.Resize(Bytes);
    }

    public bool HasMemoryForLetters(int count) => _budget?.MayAdd((long)count * EventBytes) != false;

    /// <summary>Adds a dead letter, unless its event is already in the window.</summary>
    public void AddLetter(EventPosition position, EventMetadata metadata)
    {
        if (Find(position) is null)
        {
            Insert(new PendingEvent(position, isLetter: true));
        }

        // A new letter lacks its key and its lane, and so does a letter that was restored from saved progress.
        if (_letters.GetValueOrDefault(position) is { Metadata: null } letter)
        {
            SetMetadata(letter, metadata);
        }
    }

    /// <summary>
    /// Converts a change whose dead letter was written, in a subscription that stops a key on failure. The event keeps
    /// blocking its lane, and no longer needs history.
    /// </summary>
    public void KeepAsLetter(PendingEvent pending)
    {
        if (_changes.Remove(pending.Position))
        {
            Lanes.MakeLetter(pending);
            _letters.Add(pending.Position, pending);
            _ = _unlisted.Remove(pending.Position);
            MarkChanged(pending);
            Parked.OnLeft(pending.Metadata!.Lane);
        }
    }

    /// <summary>Hands an event out under a claim, and clears any delay before its next attempt.</summary>
    public void Claim(PendingEvent pending, long claim)
    {
        Lanes.Set(pending, claim, due: PendingEvent.AtOnce);
        IncludeInProgress(pending);
    }

    /// <summary>Removes an event, so that its lane continues.</summary>
    public void Finish(PendingEvent pending)
    {
        if (pending.IsFinished)
        {
            return;
        }

        Lanes.Set(pending, PendingEvent.NoClaim, due: PendingEvent.AtOnce, isFinished: true);
        RemoveFromWindow(pending);
        if (pending.Metadata is { } metadata)
        {
            // If the lane is parked, it may be empty now, and need a refill.
            Parked.OnLeft(metadata.Lane);
        }

        // A saved event can be finished before its metadata is read. The reader must not wait for such an event.
        while (_awaitingMetadata.TryPeek(out var saved) && saved.IsFinished)
        {
            _ = _awaitingMetadata.Dequeue();
        }
    }

    private bool IsNextSavedEvent(EventPosition position) =>
        _awaitingMetadata.TryPeek(out var saved) && saved.Position == position;

    private void AddChange(EventPosition position, EventMetadata metadata)
    {
        if (Find(position) is null)
        {
            var pending = new PendingEvent(position, isLetter: false);
            Insert(pending);
            SetMetadata(pending, metadata);
        }
    }

    private void Insert(PendingEvent pending)
    {
        (pending.IsLetter ? _letters : _changes).Add(pending.Position, pending);

        if (!IsListed(pending))
        {
            _ = _unlisted.Add(pending.Position);
        }

        MarkChanged(pending);
        AccountMemory(EventBytes);
    }

    private void SetMetadata(PendingEvent pending, EventMetadata metadata)
    {
        if (!pending.IsFinished)
        {
            pending.Metadata = metadata;
            AccountMemory(metadata.Key.Length);
            Lanes.Add(pending);
        }
    }

    private void RemoveFromWindow(PendingEvent pending)
    {
        _ = (pending.IsLetter ? _letters : _changes).Remove(pending.Position);
        _ = _unlisted.Remove(pending.Position);
        MarkChanged(pending);
        AccountMemory(-(EventBytes + (pending.Metadata?.Key.Length ?? 0)));
    }

    private void AccountMemory(int bytes)
    {
        _eventBytes += bytes;
        _budget?.Resize(Bytes);
    }
}
