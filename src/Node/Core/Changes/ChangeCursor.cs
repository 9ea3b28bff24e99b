using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>What a reader must do after it has read a slice.</summary>
internal enum FeedStep
{
    /// <summary>There is more: send the slice, and continue.</summary>
    More,

    /// <summary>This is all for now: send it, and wait.</summary>
    AtEnd,

    /// <summary>Recent events were evicted before this reader got them. It may continue from the store.</summary>
    LeftBehind,

    /// <summary>What comes next is not in the history any more.</summary>
    Compacted,
}

/// <summary>
/// One reader's position in the change feed. It yields every change that passes a filter, in order and once. Each call
/// of <see cref="ReadAsync"/> yields a slice: as many changes as the receiver takes at once.
/// </summary>
/// <remarks>
/// While the cursor is behind, it scans the change log. Once it has caught up, it is live. The <see cref="ChangeHub"/>,
/// which reads each new revision once for all readers, then leaves a mark in <c>_subscriber</c> for each revision that
/// passes the filter. The cursor reads only those, and returns to scanning if it falls behind.
/// <para>
/// For example, a reader starts at revision 5, and the log ends at 9. It scans 5 to 9, and joins the hub. By then the
/// hub has passed 11, so the reader scans 10 and 11 too. From 12 on it is live.
/// </para>
/// </remarks>
internal sealed class ChangeCursor : IDisposable
{
    /// <summary>How much of the change log one slice scans, counted by the two costs below.</summary>
    private const long MaxScanCost = 8 << 20;

    private const int CostOfRecord = 256;
    private const int CostOfChange = 64;

    private readonly ChangeHub _hub;
    private readonly Subscriber _subscriber;

    // The marked revisions that this slice reads. If they were too many to list, this is empty, and the slice looks at
    // every revision from the first marked one on.
    private readonly List<long> _marked = new(Subscriber.MaxExactMarks);

    // Where the next slice continues inside a transaction; default between transactions.
    private ChangePosition _resumeAt;
    private long _scanBudget = MaxScanCost;

    // Whether it is subscribed to the hub. It becomes live only when it has scanned up to the hub's first revision.
    private bool _hasJoined;

    // A reader that has once caught up may read the history that the hub's Dropped briefly retains after a compaction.
    private bool _hasEverJoined;

    // Whether the last slice took marks from the hub, and ended before it had yielded all of them.
    private bool _hasUnreadMarks;

    // Whether the last slice ended with AtEnd, and no new one has started.
    private volatile bool _isAtEnd;

    /// <param name="next">The first revision, which may be in the future.</param>
    /// <param name="takesEvents">Whether its receiver takes the events that the hub renders for all readers.</param>
    /// <param name="wake">Called when there may be more, instead of completing <see cref="WaitAsync"/>.</param>
    /// <param name="cachedRows">What its receiver needs, if that is an <see cref="ICachedChangeReceiver"/>.</param>
    public ChangeCursor(
        ChangeHub hub,
        ChangeFilter filter,
        long next,
        bool takesEvents = false,
        Action? wake = null,
        CachedRows cachedRows = CachedRows.None
    )
    {
        _hub = hub;
        Keys = KeyRange.Prefix(filter.Prefix);
        Next = next;
        _subscriber = new Subscriber(filter, wake) { ReadsRows = !takesEvents, CachedRows = cachedRows };
    }

    /// <summary>The range of keys that its reader can want. The other keys of a deleted range are skipped.</summary>
    public KeyRange Keys { get; init; }

    /// <summary>The caller that it reads for; null for none. Callers take turns at scanning the change log.</summary>
    public string? Owner { get; init; }

    /// <summary>
    /// Whether a client has named its start. One among the revisions that a restore has skipped then counts as
    /// compacted. A node that is joining learns of those only after the cursor has started.
    /// </summary>
    public bool IsOfClient { get; init; }

    /// <summary>The first revision that was not yielded completely.</summary>
    public long Next { get; private set; }

    /// <summary>
    /// The position of the last inspected change within its transaction, counting filtered changes too.
    /// </summary>
    public long Position { get; private set; }

    public bool IsInsideTransaction => _resumeAt.Revision > 0;

    /// <summary>What the last slice's scan of the change log cost, in bytes, whatever it yielded.</summary>
    public long ScanCost => MaxScanCost - _scanBudget;

    /// <summary>Whether it reads only what the hub marks.</summary>
    public bool IsLive { get; private set; }

    /// <summary>The first revision that the hub has marked and this cursor has not read; 0 for none.</summary>
    public long FirstMarked => _subscriber.First;

    /// <summary>Whether it has marks, and all of them have <see cref="CachedChanges"/>. Safe from any thread.</summary>
    public bool HasOnlyCachedMarks => _subscriber.First > _subscriber.LastUncached;

    /// <summary>The oldest revision that is kept, after <see cref="FeedStep.Compacted"/>.</summary>
    public long OldestRevision { get; private set; }

    /// <summary>
    /// Whether it needs no revision up to <paramref name="reached"/> any more, so that the history retained for it can
    /// be released. The hub must have reached that revision. Safe from any thread.
    /// </summary>
    public bool HasPassed(long reached)
    {
        // Read the marks before _isAtEnd, because a slice clears that flag before it takes the marks.
        var firstMarked = _subscriber.First;
        if (!_isAtEnd)
        {
            return Next > reached;
        }

        // A cursor at the end is not woken for irrelevant revisions, so Next may be old. It has passed all that the hub
        // has not marked, unless the hub has dropped it.
        var hasNoMarkUpToReached = firstMarked == 0 || firstMarked > reached;
        return hasNoMarkUpToReached && !_subscriber.IsReset;
    }

    /// <summary>Yields a slice.</summary>
    public ValueTask<FeedStep> ReadAsync(IChangeReceiver receiver, CancellationToken cancellation)
    {
        _isAtEnd = false;
        _scanBudget = MaxScanCost;
        return IsLive ? new(ReadMarked(receiver)) : ReadBehindAsync(receiver, cancellation);
    }

    /// <summary>Continues from the change log, at the start of a revision.</summary>
    public void MoveTo(long next)
    {
        LeaveHub();
        Next = next;
        _resumeAt = default;
    }

    /// <summary>Waits until there may be more, or until <see cref="Wake"/>.</summary>
    public ValueTask WaitAsync() => _subscriber.WaitAsync();

    /// <summary>Ends the wait. Safe from any thread.</summary>
    public void Wake() => _subscriber.Wake();

    public void Dispose()
    {
        LeaveHub();
        _hub.Dropped.Remove(this);
    }

    private void LeaveHub()
    {
        _hub.Unsubscribe(_subscriber);
        _hasJoined = false;
        IsLive = false;
        _hasUnreadMarks = false;
        _isAtEnd = false;
    }

    private async ValueTask<FeedStep> ReadBehindAsync(IChangeReceiver receiver, CancellationToken cancellation)
    {
        // Leave the thread that woke this reader, because it has others to wake.
        await Task.Yield();
        using (await _hub.AcquirePermitAsync(Owner, cancellation))
        {
            return ReadBehind(receiver);
        }
    }

    // Scans the change log up to its end, joins the hub, and then scans up to the first revision that the hub covers.
    private FeedStep ReadBehind(IChangeReceiver receiver)
    {
        // The subscriber's Start is the first revision for which the hub leaves marks.
        var last = _hasJoined ? _subscriber.Start - 1 : _hub.Store.Applied.Revision;
        using (var view = OpenView())
        {
            if (view is null)
            {
                return FeedStep.Compacted;
            }

            if (!Scan(view, receiver, last))
            {
                return FeedStep.More;
            }
        }

        if (!_hasJoined)
        {
            // Revisions applied since that view must still be read from the log. The hub marks the later ones. From now
            // on, Dropped briefly retains compacted history that this cursor has not read.
            _hub.Dropped.Add(this);
            _hub.Subscribe(_subscriber, Next);
            _hasJoined = _hasEverJoined = true;
        }

        IsLive = Next >= _subscriber.Start;
        return IsLive ? ReadMarked(receiver) : FeedStep.More;
    }

    /// <summary>Yields a slice of a live reader: the marked revisions, as far as the hub has reached.</summary>
    /// <remarks>
    /// For example, the hub has reached 20, and has marked 14 and 17. The slice yields those two, and the cursor
    /// continues at 21. If the receiver is full after 14, the mark 17 has been taken from the hub but not read. The
    /// next slice then looks at every revision from 17 on.
    /// </remarks>
    private FeedStep ReadMarked(IChangeReceiver receiver)
    {
        // Read this first: every relevant revision up to it is already marked.
        var reached = _hub.Reached;
        // The hub has dropped its readers, because it missed revisions, as after a snapshot. Return to scanning.
        if (_subscriber.IsReset)
        {
            LeaveHub();
            return FeedStep.More;
        }

        // The first revision to read; 0 if nothing is marked.
        var first = _subscriber.TakeMarks(reached, _marked);

        // The last slice stopped at Next, and the marks that it took are gone. So look at every revision from there on.
        if (_hasUnreadMarks)
        {
            first = Next;
            _hasUnreadMarks = false;
            _marked.Clear();
        }

        if (first > 0)
        {
            Next = first;
            var isCached =
                receiver is IEventReceiver || (receiver is ICachedChangeReceiver && _subscriber.LastUncached < first);
            var step = isCached ? YieldCached(receiver, reached) : YieldChanges(receiver, reached);
            if (step != FeedStep.AtEnd)
            {
                return step;
            }
        }

        Next = Math.Max(Next, reached + 1);
        _isAtEnd = true;
        return FeedStep.AtEnd;
    }

    /// <summary>Yields the marked revisions from the hub's cache, as serialized events or as changes.</summary>
    private FeedStep YieldCached(IChangeReceiver receiver, long reached)
    {
        var first = Next;
        // Without a list of the marks, any revision up to the reached one may be relevant.
        var areMarksListed = _marked.Count > 0;
        var count = areMarksListed ? _marked.Count : reached - first + 1;
        for (var at = 0L; at < count; at++)
        {
            Next = areMarksListed ? _marked[(int)at] : first + at;
            if (receiver.IsFull)
            {
                _hasUnreadMarks = true;
                return FeedStep.More;
            }

#if CHAOS
            if (Mutant.Is(Mutant.SkipChange) && Next % 97 == 0)
            {
                continue;
            }
#endif
            var end = receiver is IEventReceiver events
                ? YieldEvent(events)
                : YieldCachedChanges((ICachedChangeReceiver)receiver);
            if (end is { } step)
            {
                return step;
            }
        }

        return FeedStep.AtEnd;
    }

    /// <returns>How the slice ends; null if it continues.</returns>
    private FeedStep? YieldEvent(IEventReceiver receiver)
    {
        if (!_hub.Recent.TryGet(Next, out var rendered))
        {
            LeaveHub();
            return FeedStep.LeftBehind;
        }

        // The event is null if no reader wanted that revision. Receive returns false if it lacks memory.
        if (rendered is { IsTooLarge: false } && !receiver.Receive(rendered))
        {
            _hasUnreadMarks = true;
            return FeedStep.More;
        }

        // The event was too large to cache, so read it from the change log.
        if (rendered is { IsTooLarge: true } && rendered.IsFor(_subscriber))
        {
            LeaveHub();
            return FeedStep.More;
        }

        return null;
    }

    /// <returns>How the slice ends; null if it continues.</returns>
    private FeedStep? YieldCachedChanges(ICachedChangeReceiver receiver)
    {
        if (!_hub.Recent.TryGetChanges(Next, out var cached))
        {
            LeaveHub();
            return FeedStep.LeftBehind;
        }

        // Every marked revision is cached, so one that is not has no change for this reader.
        if (cached is not null)
        {
            _scanBudget -= CostOfRecord + (CostOfChange * cached.Changes.Length);
            foreach (var change in cached.Changes)
            {
                if (_subscriber.Filter.Wants(change.Kind, change.Table, change.Key))
                {
                    receiver.Receive(change);
                }
            }

            receiver.EndTransaction();
        }

        return null;
    }

    /// <summary>Yields the marked revisions from the change log.</summary>
    private FeedStep YieldChanges(IChangeReceiver receiver, long reached)
    {
        using var view = OpenView();
        if (view is null)
        {
            return FeedStep.Compacted;
        }

        var last = _marked.Count > 0 ? _marked[^1] : reached;
        var isComplete = true;
        var areMarksConsecutive = _marked.Count == last - Next + 1;
        if (_marked.Count == 0 || areMarksConsecutive)
        {
            isComplete = Scan(view, receiver, last);
        }
        else
        {
            for (var at = 0; at < _marked.Count && isComplete; at++)
            {
                Next = _marked[at];
                isComplete = Scan(view, receiver, Next);
            }
        }

        if (!isComplete)
        {
            // It was too much for one slice. Read the rest from the change log, in turn with other readers that are
            // behind.
            LeaveHub();
        }

        return isComplete ? FeedStep.AtEnd : FeedStep.More;
    }

    /// <summary>Opens a view that has <see cref="Next"/>; null when that revision was compacted.</summary>
    private IRowReader? OpenView()
    {
        var view = _hasEverJoined ? _hub.Dropped.Read(Next) : _hub.Store.Read();

        // A live cursor needs no check, because the hub drops its readers at a gap.
        var gapEnd = IsOfClient && !IsLive ? view.Gaps.FindStart(Next)?.End ?? 0 : 0;
        var oldest = Math.Max(view.OldestRevision, gapEnd);
        if (Next >= oldest)
        {
            return view;
        }

        OldestRevision = oldest;
        view.Dispose();
        return null;
    }

    /// <summary>
    /// Yields the revisions from <see cref="Next"/> to a last one, as far as the slice and the view go.
    /// </summary>
    /// <returns>Whether it completed the last revision.</returns>
    private bool Scan(IRowReader view, IChangeReceiver receiver, long last)
    {
        var end = Math.Min(last, view.Position.Revision);
        if (Next > end)
        {
            return Next > last;
        }

        using var iterator = view.Changes(IsInsideTransaction ? _resumeAt : new ChangePosition(Next));
        iterator.Narrow(_subscriber.Filter.Table, Keys);

        // A full receiver ends the slice here only between transactions. Inside one, YieldTransaction decides.
        while (Next <= end && _scanBudget > 0 && (IsInsideTransaction || !receiver.IsFull))
        {
            Expect.That(iterator.NextTransaction(), "the change log has every revision from the oldest on");
            Next = iterator.Revision;
            _scanBudget -= CostOfRecord;
#if CHAOS
            if (Mutant.Is(Mutant.SkipChange) && Next % 97 == 0 && !IsInsideTransaction)
            {
                Next++;
                continue;
            }
#endif
            if (!YieldTransaction(iterator, receiver))
            {
                return false;
            }

            _resumeAt = default;
            Next++;
        }

        return Next > last;
    }

    /// <summary>Yields the changes of the iterator's current transaction that pass the filter.</summary>
    /// <returns>
    /// Whether the transaction was yielded completely. Otherwise the position to resume from is saved.
    /// </returns>
    private bool YieldTransaction(IChangeIterator iterator, IChangeReceiver receiver)
    {
        // A new transaction starts at -1, so that its first change has position 0.
        Position = IsInsideTransaction ? Position : -1;
        var resumeAt = IsInsideTransaction ? _resumeAt : iterator.Position;
        while (iterator.NextChange())
        {
            Position++;
            var takesMore =
                !_subscriber.Filter.Wants(iterator.ExactKind, iterator.Table, iterator.Key)
                || receiver.Receive(iterator);
            // The receiver did not accept this change, so the next slice starts with it.
            if (!takesMore && receiver.LacksMemory)
            {
                _resumeAt = resumeAt;
                Position--;
                return false;
            }

            resumeAt = iterator.Position;
            _scanBudget -= CostOfChange;
            // End the slice here if it is full, unless this was the transaction's last change.
            if ((!takesMore || _scanBudget <= 0) && resumeAt.Offset < iterator.Length)
            {
                _resumeAt = resumeAt;
                return false;
            }
        }

        receiver.EndTransaction();
        return true;
    }
}
