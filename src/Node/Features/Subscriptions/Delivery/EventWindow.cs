using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The window: the unfinished events of a subscription that the leader has in memory. The rest of a backlog stays in
/// the change log, so memory does not grow with it. Events are queued in lanes, by default one for each key, and each
/// lane is delivered in order. A blocked lane can be parked: its backlog is dropped from the window and read again
/// later. Besides changes, the window has the dead letters that are being replayed. Not thread-safe.
/// </summary>
internal sealed class EventWindow
{
    /// <summary>The maximum number of unfinished events that are read from the change log.</summary>
    public const int MaxEvents = 10_000;

    /// <summary>The maximum memory for them.</summary>
    public const int MaxBytes = 8 << 20;

    /// <summary>About how much memory an event takes with its lane, besides its key.</summary>
    public const int EventBytes = 512;

    /// <summary>
    /// How many events a parked lane that does not fail has in the window: enough for the longest batch.
    /// </summary>
    public const int LaneEvents = 1000;

    private const int ParkedLaneBytes = 64;

    /// <summary>With this many ready events, no more need to be read.</summary>
    private const int EnoughReady = 2000;

    private readonly SortedDictionary<EventPlace, PendingEvent> _changes = [];
    private readonly SortedDictionary<EventPlace, PendingEvent> _letters = [];
    private readonly WindowBudget? _budget;
    private readonly ulong _laneRule;

    // Saved progress has only the positions of its events. These are the saved events whose key and lane a new leader
    // has yet to read from the change log.
    private readonly Queue<PendingEvent> _toLocate = new();

    // Every event before the first position was read or parked. Every event that was ever handed out is before the
    // second.
    private EventPlace _read;
    private EventPlace _touched;
    private long _eventBytes;

    /// <summary>Resumes from saved progress.</summary>
    /// <param name="saved">The progress.</param>
    /// <param name="laneRule">The definition's <see cref="SubscriptionDefinition.LaneRule"/>.</param>
    /// <param name="budget">Its part of the node's memory; null for no limit but its own.</param>
    public EventWindow(SubscriptionProgress saved, ulong laneRule, WindowBudget? budget)
    {
        _budget = budget;
        _laneRule = laneRule;
        _read = _touched = saved.Reached;
        foreach (var (lane, from) in saved.Parked)
        {
            Parked.Park(lane, from);
        }

        // If the definition now assigns lanes differently, the saved lane numbers mean nothing, so read again from the
        // oldest parked position.
        if (saved.LaneRule != laneRule && !saved.Parked.IsEmpty)
        {
            DiscardFrom(saved.Parked.Min(static lane => lane.From));
        }

        foreach (var open in saved.Open)
        {
            Load(open);
        }
    }

    public Lanes Lanes { get; } = new();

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
    public bool HasForgotten { get; private set; }

    /// <summary>How much memory it takes.</summary>
    public long Bytes => _eventBytes + ((long)ParkedLaneBytes * Parked.Count);

    /// <summary>Whether the lanes are complete. Before that, a saved claim may hold a key that looks free.</summary>
    public bool IsLoaded => _toLocate.Count == 0;

    public bool IsFull => IsLoaded && (IsAtLimit || Lanes.Ready >= EnoughReady);

    /// <summary>Whether <see cref="BeginRefill"/> has a lane to check.</summary>
    public bool MayNeedRefill => IsLoaded && Parked is { HasCandidates: true, IsRefilling: false };

    /// <summary>The first position that it needs from the change log.</summary>
    public EventPlace NextNeeded => _toLocate.TryPeek(out var first) ? first.Place : _read;

    /// <summary>The oldest change that it holds; null for none.</summary>
    public PendingEvent? Oldest => _changes.Count > 0 ? _changes.First().Value : null;

    /// <summary>The oldest revision that is still needed.</summary>
    public long Next =>
        Parked.All.Aggregate(
            (Oldest?.Place ?? _read).Revision,
            static (oldest, lane) => Math.Min(oldest, lane.From.Revision)
        );

    private bool IsAtLimit =>
        _changes.Count >= MaxEvents || Bytes >= MaxBytes || _budget?.MayGrow(Bytes, HasConsumers) == false;

    public PendingEvent? Find(EventPlace position) =>
        _changes.GetValueOrDefault(position) ?? _letters.GetValueOrDefault(position);

    /// <summary>Whether an event at this position can have been handed out.</summary>
    public bool HasPassed(EventPlace position) => position < _read;

    /// <summary>Adds the next event of the change log, unless it is already finished or its lane is parked.</summary>
    public void Add(EventPlace position, EventFacts facts)
    {
        ReadUpTo(position);
        // If there is no memory for the next saved event, discard the saved progress from here on.
        if (_toLocate.TryPeek(out var saved) && saved.Place == position && _budget?.MayLoad(Bytes) == false)
        {
            HasForgotten = true;
            DiscardFrom(position);
        }

        if (_toLocate.TryPeek(out saved) && saved.Place == position)
        {
            Complete(_toLocate.Dequeue(), facts);
        }
        else if (position >= _read && !Parked.Contains(facts.Lane))
        {
            AddChange(position, facts);
        }

        _read = EventPlace.Max(_read, position.Next);
    }

    /// <summary>
    /// Records that there are no more events before a position. Saved events before it are finished, because a changed
    /// filter has left them out.
    /// </summary>
    public void ReadUpTo(EventPlace position)
    {
        while (_toLocate.TryPeek(out var saved) && saved.Place < position)
        {
            Finish(_toLocate.Dequeue());
        }

        _read = EventPlace.Max(_read, position);
    }

    /// <summary>
    /// Frees memory when the window is at its limit, by parking the lanes that wait for their first event.
    /// </summary>
    public void ParkBlockedLanes()
    {
        if (!IsLoaded || !IsAtLimit)
        {
            return;
        }

        foreach (var (lane, hasFailed) in Lanes.Backlogs(2 * LaneEvents))
        {
            // The number of parked lanes is limited too.
            if (Parked.Count >= MaxEvents && !Parked.Contains(lane))
            {
                continue;
            }

            if (Lanes.Trim(lane, keep: hasFailed ? 1 : LaneEvents) is [var first, ..] removed)
            {
                Parked.Park(lane, first.Place);
                removed.ForEach(Forget);
            }
        }
    }

    /// <summary>Begins to refill the parked lanes that have run empty.</summary>
    /// <returns>Where to read from; null when there is none.</returns>
    public EventPlace? BeginRefill() => IsLoaded ? Parked.BeginRefill(lane => Lanes.ChangesOf(lane) == 0) : null;

    /// <summary>Adds an event that was read again for the parked lanes.</summary>
    public void Refill(EventPlace position, EventFacts facts)
    {
        RefilledUpTo(position);
        if (Parked.Accepts(facts.Lane, position))
        {
            if (Lanes.ChangesOf(facts.Lane) < LaneEvents)
            {
                AddChange(position, facts);
            }
            else
            {
                Parked.Park(facts.Lane, position);
            }
        }

        RefilledUpTo(position.Next);
    }

    /// <summary>Records that the lanes being refilled have no more events before a position.</summary>
    public void RefilledUpTo(EventPlace position)
    {
        Parked.Advance(position, _read);
        _budget?.Resize(Bytes);
    }

    /// <summary>Whether there is memory for this many more dead letters.</summary>
    public bool HasMemoryForLetters(int count) => _budget?.MayAdd((long)count * EventBytes) != false;

    /// <summary>Adds a dead letter, unless its event is already in the window.</summary>
    public void AddLetter(EventPlace position, EventFacts facts)
    {
        if (Find(position) is null)
        {
            Insert(new PendingEvent(position, isLetter: true));
        }

        if (_letters.GetValueOrDefault(position) is { Facts: null } letter)
        {
            Complete(letter, facts);
        }
    }

    /// <summary>
    /// Converts a change to a dead letter. It keeps its position in its lane, and no longer needs history.
    /// </summary>
    public void KeepAsLetter(PendingEvent pending)
    {
        if (_changes.Remove(pending.Place))
        {
            Lanes.MakeLetter(pending);
            _letters.Add(pending.Place, pending);
            Parked.OnLeft(pending.Facts!.Lane);
        }
    }

    /// <summary>Hands an event out.</summary>
    public void Claim(PendingEvent pending, long claim)
    {
        Lanes.Set(pending, claim, due: 0);
        Touch(pending);
    }

    /// <summary>
    /// Includes an event in the saved progress from now on, because reading it again would lose its state.
    /// </summary>
    public void Touch(PendingEvent pending) =>
        _touched = pending.IsLetter ? _touched : EventPlace.Max(_touched, pending.Place.Next);

    /// <summary>Removes an event, so that its lane continues.</summary>
    public void Finish(PendingEvent pending)
    {
        if (pending.IsFinished)
        {
            return;
        }

        Lanes.Set(pending, claim: 0, due: 0, isFinished: true);
        Forget(pending);
        if (pending.Facts is { } facts)
        {
            Parked.OnLeft(facts.Lane);
        }

        while (_toLocate.TryPeek(out var saved) && saved.IsFinished)
        {
            _ = _toLocate.Dequeue();
        }
    }

    /// <summary>
    /// The progress to save. Events after the last one that was handed out are left to be read again.
    /// </summary>
    /// <param name="cluster">The cluster's id.</param>
    /// <param name="ending">Events that the same transaction writes as dead letters.</param>
    /// <param name="keepsEnding">Whether those stay open, as by <see cref="KeepAsLetter"/>.</param>
    public SubscriptionProgress ToProgress(ulong cluster, IReadOnlySet<PendingEvent> ending, bool keepsEnding)
    {
        var open = _changes.Values.TakeWhile(one => one.Place < _touched).ToList();
        var reached = _changes.Values.Skip(open.Count).FirstOrDefault()?.Place ?? _read;
#if CHAOS
        open.RemoveAll(one => one.Claim < 0 && StateMachine.Mutant.Is(StateMachine.Mutant.ProgressBeforeResponse));
#endif
        var others = open.Concat(_letters.Values).Where(one => !ending.Contains(one)).Select(one => one.ToOpen());
        var kept = ending
            .Where(one => keepsEnding && !one.IsFinished)
            .Select(static one => one.ToOpen() with { IsLetter = true });
        return new SubscriptionProgress(cluster, reached)
        {
            Open = [.. others, .. kept],
            Parked = [.. Parked.All.Where(lane => lane.From < reached)],
            LaneRule = _laneRule,
        };
    }

    /// <summary>Loads a saved event. A replayed letter for which there is no memory stays a dead letter.</summary>
    private void Load(OpenEvent open)
    {
        // The constructor may have moved the read position back. A change at or after it will be read from the change
        // log again.
        var isCut = !open.IsLetter && open.Place >= _read;
        var hasMemory = _budget?.MayLoad(Bytes) != false;
        if (!open.IsLetter && !isCut && !hasMemory)
        {
            HasForgotten = true;
            _read = _touched = open.Place;
            Parked.DiscardFrom(open.Place);
        }

        if (isCut || !hasMemory)
        {
            return;
        }

        var pending = new PendingEvent(open.Place, open.IsLetter)
        {
            Attempts = open.Attempts,
            Due = open.Due,
            Claim = open.Claim,
            Returned = open.Returned,
        };
        Insert(pending);
        if (!open.IsLetter)
        {
            _toLocate.Enqueue(pending);
        }
    }

    /// <summary>
    /// Discards the saved progress from a position on, which is before all events that are still to be located. Those
    /// events are delivered again, even finished ones.
    /// </summary>
    private void DiscardFrom(EventPlace position)
    {
        while (_toLocate.TryDequeue(out var saved))
        {
            Finish(saved);
        }

        Parked.DiscardFrom(position);
        _read = _touched = position;
    }

    private void AddChange(EventPlace position, EventFacts facts)
    {
        if (Find(position) is null)
        {
            var pending = new PendingEvent(position, isLetter: false);
            Insert(pending);
            Complete(pending, facts);
        }
    }

    private void Insert(PendingEvent pending)
    {
        (pending.IsLetter ? _letters : _changes).Add(pending.Place, pending);
        Count(EventBytes);
    }

    private void Complete(PendingEvent pending, EventFacts facts)
    {
        if (!pending.IsFinished)
        {
            pending.Facts = facts;
            Count(facts.Key.Length);
            Lanes.Add(pending);
        }
    }

    private void Forget(PendingEvent pending)
    {
        _ = (pending.IsLetter ? _letters : _changes).Remove(pending.Place);
        Count(-(EventBytes + (pending.Facts?.Key.Length ?? 0)));
    }

    private void Count(int bytes)
    {
        _eventBytes += bytes;
        _budget?.Resize(Bytes);
    }
}
