namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Keeps the events of an <c>EventWindow</c> in order. By default each key has a lane, a queue of its events. A claim
/// hands events to a worker or a webhook request. Only a lane's first event can be ready, and only while no event of
/// the lane is claimed. An event is a change from the change log, or a replayed dead letter. Not thread-safe.
/// </summary>
/// <remarks>
/// For example, key A has the events 1 and 3, and key B has 2. Then 1 and 2 are ready. While 1 is claimed, or waits for
/// a retry, 3 waits too. When 1 is finished, 3 is ready.
/// <para>
/// An event's <c>Due</c> is the time of its next attempt, <c>AtOnce</c>, or <c>Never</c> if it has no attempts left. A
/// rate limit makes <c>HasFailed</c> true, but does not count in <c>Attempts</c>. A finished event stays queued until
/// it reaches the front.
/// </para>
/// </remarks>
internal sealed class Lanes(Action<PendingEvent> onSet)
{
    private readonly Dictionary<ulong, Lane> _lanes = [];

    // The first event of each unclaimed lane: ready if it is due at once, and otherwise delayed until its due time.
    private readonly SortedSet<PendingEvent> _ready = new(Comparer<PendingEvent>.Create(ByPosition));
    private readonly SortedSet<PendingEvent> _delayed = new(Comparer<PendingEvent>.Create(ByDue));

    /// <summary>How many events can be handed out now.</summary>
    public int Ready => _ready.Count;

    /// <summary>How many lanes wait for a retry, or have no attempts left.</summary>
    public int Waiting => _delayed.Count;

    /// <summary>The total length of the keys of those lanes' first events.</summary>
    public long WaitingKeyBytes { get; private set; }

    /// <summary>Puts an event at the end of its lane.</summary>
    public void Add(PendingEvent pending)
    {
        if (!_lanes.TryGetValue(pending.Metadata!.Lane, out var lane))
        {
            _lanes[pending.Metadata.Lane] = lane = new Lane();
        }

        UnscheduleHead(lane);
        lane.Events.Enqueue(pending);
        lane.Claimed += pending.IsClaimed ? 1 : 0;
        lane.Changes += pending.IsLetter ? 0 : 1;
        ScheduleHead(pending.Metadata.Lane, lane);
    }

    /// <summary>
    /// Changes an event's claim and due time (in milliseconds since 1970), or finishes it. All such changes must go
    /// through this method, which updates the lane's counts and the sorted sets, and marks the event for the next save.
    /// Call it after changing <c>Attempts</c> too, or that change is not saved.
    /// </summary>
    public void Set(PendingEvent pending, long claim, long due, bool isFinished = false)
    {
        // An event from saved progress is in no lane until its metadata has been read.
        var lane = pending.Metadata is { } metadata ? _lanes[metadata.Lane] : null;
        if (lane is not null)
        {
            UnscheduleHead(lane);
            lane.Claimed -= pending.IsClaimed ? 1 : 0;
            lane.Claimed += claim != PendingEvent.NoClaim ? 1 : 0;
            lane.Changes -= isFinished && !pending.IsLetter ? 1 : 0;
        }

        pending.Claim = claim;
        pending.Due = due;
        pending.IsFinished = isFinished;
        onSet(pending);
        if (lane is not null)
        {
            ScheduleHead(pending.Metadata!.Lane, lane);
        }
    }

    /// <summary>Takes an event from its claim, and lets its next attempt start at once.</summary>
    public void MakeReady(PendingEvent pending) => Set(pending, PendingEvent.NoClaim, due: PendingEvent.AtOnce);

    /// <summary>Takes an event from its claim, without a next attempt. It keeps blocking its lane.</summary>
    public void StopAttempts(PendingEvent pending) => Set(pending, PendingEvent.NoClaim, due: PendingEvent.Never);

    /// <summary>Marks a change as a dead letter once its row is written. It keeps its position in its lane.</summary>
    public void MakeLetter(PendingEvent pending)
    {
        pending.IsLetter = true;
        _lanes[pending.Metadata!.Lane].Changes--;
    }

    /// <summary>The number of a lane's events that are not dead letters.</summary>
    public int ChangesOf(ulong lane) => _lanes.GetValueOrDefault(lane)?.Changes ?? 0;

    public PendingEvent HeadOf(PendingEvent pending) => _lanes[pending.Metadata!.Lane].Events.Peek();

    /// <summary>
    /// The lanes that are worth a <see cref="Trim"/>: those in which changes wait behind a failed first event, and
    /// those with more than <paramref name="longerThan"/> changes.
    /// </summary>
    public List<(ulong Lane, bool HasFailed)> Backlogs(int longerThan) =>
        [
            .. from lane in _lanes
            let hasFailed = lane.Value.Events.Peek().HasFailed
            where lane.Value.Changes > (hasFailed ? 1 : longerThan)
            select (lane.Key, hasFailed),
        ];

    /// <summary>
    /// Frees memory by removing a lane's newest changes, which the caller reads again from the change log later.
    /// </summary>
    /// <param name="keep">How many changes stay at least; 1 or more.</param>
    /// <returns>The removed ones, oldest first.</returns>
    public List<PendingEvent> Trim(ulong laneNumber, int keep)
    {
        var lane = _lanes[laneNumber];
        var changes = lane.Events.Where(static pending => pending is { IsFinished: false, IsLetter: false });
        var removed = changes.Skip(keep).ToList();
        // The lane is read again from one position on, so nothing before an event that must stay can be removed. Of the
        // candidates 5, 6, 7 and 8, with 6 claimed, only 7 and 8 go.
        removed.RemoveRange(0, removed.FindLastIndex(MustStay) + 1);
        if (removed.Count > 0)
        {
            // The events are not delivered, but these objects are done with: reading them again creates new ones.
            removed.ForEach(static pending => pending.IsFinished = true);
            lane.Events = new Queue<PendingEvent>(lane.Events.Where(static pending => !pending.IsFinished));
            lane.Changes -= removed.Count;
        }

        return removed;

        // Reading again would lose a claim, a queued dead letter (IsHistoryExpiring), or that no attempts are left. A
        // snapshot event, a row that existed when the subscription started, is not in the change log at all.
        static bool MustStay(PendingEvent pending) =>
            pending.IsClaimed
            || pending.IsHistoryExpiring
            || pending.IsOutOfAttempts
            || pending.Metadata!.Op == EventMetadata.Snapshot;
    }

    /// <summary>Makes the events ready that are due.</summary>
    public void Advance(long now)
    {
        while (_delayed.Min is { } first && first.Due <= now)
        {
            MakeReady(first);
        }
    }

    /// <summary>
    /// Selects the events for a worker's claim: the oldest ready ones, one of each lane. An event that must be sent
    /// alone, because it has failed together with others, forms a claim by itself.
    /// </summary>
    public List<PendingEvent> ForWorker(int maxCount) =>
        _ready.Min is { IsSentAlone: true } first
            ? [first]
            : [.. _ready.TakeWhile(static pending => !pending.IsSentAlone).Take(maxCount)];

    /// <summary>
    /// Selects the events for one webhook request: several untried ones, or else one alone. Unlike a worker's claim, a
    /// request may have several events of one lane, because one response settles them all.
    /// </summary>
    public List<PendingEvent> ForWebhook(int maxCount)
    {
        if (_ready.Min is not { } first)
        {
            return [];
        }

        // Each request repeats this search, so it must not visit a whole backlog of retries.
        var heads = _ready.Take(EventWindow.MaxEvents);
        return !IsUntried(first) || maxCount == 1
            ? [first]
            : [.. heads.SelectMany(head => Untried(_lanes[head.Metadata!.Lane])).Take(maxCount)];
    }

    // An event that was only rate-limited counts as untried. Skipping a tried event would break the order.
    private static IEnumerable<PendingEvent> Untried(Lane lane) =>
        lane.Events.Where(static pending => !pending.IsFinished).TakeWhile(IsUntried);

    private static bool IsUntried(PendingEvent pending) =>
        pending is { Attempts: 0, IsSentAlone: false, Due: not PendingEvent.Never };

    private static int WaitingKeyBytesOf(PendingEvent head) =>
        head.Due == PendingEvent.AtOnce ? 0 : head.Metadata!.Key.Length;

    private static int ByPosition(PendingEvent left, PendingEvent right) => left.Position.CompareTo(right.Position);

    private static int ByDue(PendingEvent left, PendingEvent right) =>
        left.Due != right.Due ? left.Due.CompareTo(right.Due) : ByPosition(left, right);

    // Removes a lane's first event from the ready or delayed set. It must be called before the event changes, because
    // the sets are sorted by its fields.
    private void UnscheduleHead(Lane lane)
    {
        if (lane.Claimed == 0 && lane.Events.TryPeek(out var head))
        {
            _ = (head.Due == PendingEvent.AtOnce ? _ready : _delayed).Remove(head);
            WaitingKeyBytes -= WaitingKeyBytesOf(head);
        }
    }

    // Drops a lane's finished events, and puts its first event into the ready or delayed set, unless the lane has a
    // claimed event.
    private void ScheduleHead(ulong laneNumber, Lane lane)
    {
        while (lane.Events.TryPeek(out var finished) && finished.IsFinished)
        {
            _ = lane.Events.Dequeue();
        }

        if (!lane.Events.TryPeek(out var head))
        {
            _ = _lanes.Remove(laneNumber);
        }
        else if (lane.Claimed == 0)
        {
            _ = (head.Due == PendingEvent.AtOnce ? _ready : _delayed).Add(head);
            WaitingKeyBytes += WaitingKeyBytesOf(head);
        }
    }

    private sealed class Lane
    {
        public Queue<PendingEvent> Events { get; set; } = new(1);

        public int Claimed { get; set; }

        /// <summary>The number of its unfinished events that are not dead letters.</summary>
        public int Changes { get; set; }
    }
}
