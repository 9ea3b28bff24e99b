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
/// One reader's position in the change feed. It yields every change that passes a filter, in order and once, in slices
/// of bounded size. It reads the change log until it reaches the end, and then joins the <see cref="ChangeHub"/> and
/// reads only the revisions that the hub marks as relevant. When it falls behind, it returns to the change log.
/// </summary>
internal sealed class ChangeCursor : IDisposable
{
    /// <summary>How much of the change log one slice scans, counted by the two costs below.</summary>
    private const long MostSearched = 8 << 20;

    private const int CostOfRecord = 256;
    private const int CostOfChange = 64;

    private readonly ChangeHub _hub;
    private readonly Subscriber _subscriber;
    private readonly List<long> _few = new(Subscriber.Few);
    private ChangePlace _place;
    private long _searchable;
    private bool _hasJoined;
    private bool _keptUp;
    private bool _hasRest;
    private volatile bool _isAtEnd;

    /// <param name="hub">The node's changes.</param>
    /// <param name="filter">Which changes.</param>
    /// <param name="next">The first revision, which may be in the future.</param>
    /// <param name="takesEvents">Whether its receiver is an <see cref="IEventReceiver"/>.</param>
    /// <param name="wake">Called when there may be more, instead of completing <see cref="WaitAsync"/>.</param>
    public ChangeCursor(ChangeHub hub, ChangeFilter filter, long next, bool takesEvents = false, Action? wake = null)
    {
        _hub = hub;
Keys = KeyRange.Prefix(filter.Prefix);
Next = next;
        _subscriber = new Subscriber(filter, wake) { ReadsRows = !takesEvents };
    }

    /// <summary>The range of keys that its reader can want. The other keys of a deleted range are skipped.</summary>
    public KeyRange Keys { get; init; }

    /// <summary>The first revision that was not yielded completely.</summary>
    public long Next { get; private set; }

    /// <summary>
    /// The position of the last inspected change within its transaction, counting filtered changes too.
    /// </summary>
    public long Position { get; private set; }

    /// <summary>Whether the last slice ended inside a transaction.</summary>
    public bool IsInside => _place.Revision > 0;

    /// <summary>Whether it reads only what the hub marks.</summary>
    public bool IsLive { get; private set; }

    /// <summary>The first revision that the hub has marked and this cursor has not read; 0 for none.</summary>
    public long FirstMarked => _subscriber.First;

    /// <summary>The oldest revision that is kept, after <see cref="FeedStep.Compacted"/>.</summary>
    public long OldestRevision { get; private set; }

    /// <summary>Whether it has yielded all up to a revision that the hub has reached. Safe from any thread.</summary>
    public bool HasPassed(long reached)
    {
        // In this order: a slice clears the flag before it takes the marks.
        var first = _subscriber.First;
        return _isAtEnd ? (first == 0 || first > reached) && !_subscriber.IsReset : Next > reached;
    }

    /// <summary>Yields a slice.</summary>
    /// <param name="receiver">Receives the changes.</param>
    /// <param name="cancellation">Cancelled when the reader is gone.</param>
    public ValueTask<FeedStep> ReadAsync(IChangeReceiver receiver, CancellationToken cancellation)
    {
        _isAtEnd = false;
_searchable = MostSearched;
        return IsLive ? new(ReadMarked(receiver)) : ReadBehindAsync(receiver, cancellation);
    }

    /// <summary>Continues from the change log, at the start of a revision.</summary>
    public void MoveTo(long next)
    {
        Part();
        Next = next;
_place = default;
    }

    /// <summary>Waits until there may be more, or until <see cref="Wake"/>.</summary>
    public ValueTask WaitAsync() => _subscriber.WaitAsync();

    /// <summary>Ends the wait. Safe from any thread.</summary>
    public void Wake() => _subscriber.Wake();

    /// <inheritdoc/>
    public void Dispose()
    {
        Part();
        _hub.Dropped.Remove(this);
    }

    private void Part()
    {
        _hub.Part(_subscriber);
        _hasJoined = false;
IsLive = false;
_hasRest = false;
_isAtEnd = false;
    }

    private async ValueTask<FeedStep> ReadBehindAsync(IChangeReceiver receiver, CancellationToken cancellation)
    {
        // Not on the thread that woke this reader, which has others to wake.
        await Task.Yield();
        using (await _hub.TakeTurnAsync(cancellation))
        {
            return ReadBehind(receiver);
        }
    }

    private FeedStep ReadBehind(IChangeReceiver receiver)
    {
        var last = _hasJoined ? _subscriber.Start - 1 : _hub.Store.Applied.Revision;
        using (var view = OpenView())
        {
            if (view is null)
            {
                return FeedStep.Compacted;
            }

            if (!Walk(view, receiver, last))
            {
                return FeedStep.More;
            }
        }

        if (!_hasJoined)
        {
            // Revisions applied since that view must still be read from the log. The hub marks the later ones.
            _hub.Dropped.Add(this);
            _hub.Join(_subscriber, Next);
            _hasJoined = _keptUp = true;
        }

        IsLive = Next >= _subscriber.Start;
        return IsLive ? ReadMarked(receiver) : FeedStep.More;
    }

    private FeedStep ReadMarked(IChangeReceiver receiver)
    {
        // Read this first: every relevant revision up to it is already marked.
        var reached = _hub.Reached;
        if (_subscriber.IsReset)
        {
            Part();
            return FeedStep.More;
        }

        var first = _subscriber.Take(reached, _few);
        if (_hasRest)
        {
            first = Next;
_hasRest = false;
            _few.Clear();
        }

        if (first > 0)
        {
            Next = first;
            var step = receiver is IEventReceiver events ? PassEvents(events, reached) : PassChanges(receiver, reached);
            if (step != FeedStep.AtEnd)
            {
                return step;
            }
        }

        Next = Math.Max(Next, reached + 1);
        _isAtEnd = true;
        return FeedStep.AtEnd;
    }

    /// <summary>Yields the marked revisions as the hub rendered them.</summary>
    private FeedStep PassEvents(IEventReceiver receiver, long reached)
    {
        var first = Next;
var count = _few.Count > 0 ? _few.Count : reached - Next + 1;
        for (var at = 0L; at < count; at++)
        {
            Next = _few.Count > 0 ? _few[(int)at] : first + at;
            if (receiver.IsFull)
            {
                _hasRest = true;
                return FeedStep.More;
            }

            if (!_hub.Recent.TryGet(Next, out var rendered))
            {
                Part();
                return FeedStep.LeftBehind;
            }

#if CHAOS
            if (Mutant.Is(Mutant.SkipChange) && Next % 97 == 0)
            {
                continue;
            }
#endif
            if (rendered is { IsTooLarge: false } && !receiver.Take(rendered))
            {
                _hasRest = true;
                return FeedStep.More;
            }

            if (rendered is { IsTooLarge: true } && rendered.IsFor(_subscriber))
            {
                Part();
                return FeedStep.More;
            }
        }

        return FeedStep.AtEnd;
    }

    /// <summary>Yields the marked revisions from the change log.</summary>
    private FeedStep PassChanges(IChangeReceiver receiver, long reached)
    {
        using var view = OpenView();
        if (view is null)
        {
            return FeedStep.Compacted;
        }

        var last = _few.Count > 0 ? _few[^1] : reached;
        var isWhole = true;
        if (_few.Count == 0 || _few.Count == last - Next + 1)
        {
            isWhole = Walk(view, receiver, last);
        }
        else
        {
            for (var at = 0; at < _few.Count && isWhole; at++)
            {
                Next = _few[at];
                isWhole = Walk(view, receiver, Next);
            }
        }

        if (!isWhole)
        {
            // It was too much for one slice. Read the rest from the change log, in turn with other readers that are
            // behind.
            Part();
        }

        return isWhole ? FeedStep.AtEnd : FeedStep.More;
    }

    /// <summary>Opens a view that has <see cref="Next"/>; null when that revision was compacted.</summary>
    private IRowReader? OpenView()
    {
        var view = _keptUp ? _hub.Dropped.Read(Next) : _hub.Store.Read();
        if (Next >= view.OldestRevision)
        {
            return view;
        }

        OldestRevision = view.OldestRevision;
        view.Dispose();
        return null;
    }

    /// <summary>
    /// Yields the revisions from <see cref="Next"/> to a last one, as far as the slice and the view go.
    /// </summary>
    /// <returns>Whether it completed the last revision.</returns>
    private bool Walk(IRowReader view, IChangeReceiver receiver, long last)
    {
        var end = Math.Min(last, view.Position.Revision);
        if (Next > end)
        {
            return Next > last;
        }

        using var walk = view.Changes(IsInside ? _place : new ChangePlace(Next));
        walk.Narrow(_subscriber.Filter.Table, Keys);
        while (Next <= end && _searchable > 0 && (IsInside || !receiver.IsFull))
        {
            Invariant.Holds(walk.NextTransaction(), "the change log has every revision from the oldest on");
            Next = walk.Revision;
            _searchable -= CostOfRecord;
#if CHAOS
            if (Mutant.Is(Mutant.SkipChange) && Next % 97 == 0 && !IsInside)
            {
                Next++;
                continue;
            }
#endif
            if (!YieldTransaction(walk, receiver))
            {
                return false;
            }

            _place = default;
            Next++;
        }

        return Next > last;
    }

    /// <returns>
    /// Whether the transaction was yielded completely. Otherwise the position to resume from is saved.
    /// </returns>
    private bool YieldTransaction(IChangeWalk walk, IChangeReceiver receiver)
    {
        Position = IsInside ? Position : -1;
        var place = IsInside ? _place : walk.Place;
        while (walk.NextChange())
        {
            Position++;
            var takesMore = !_subscriber.Filter.Wants(walk.Kind, walk.Table, walk.Key) || receiver.Take(walk);
            if (!takesMore && receiver.LacksRoom)
            {
                _place = place;
Position = Position - 1;
                return false;
            }

            place = walk.Place;
            _searchable -= CostOfChange;
            if ((!takesMore || _searchable <= 0) && place.Offset < walk.Length)
            {
                _place = place;
                return false;
            }
        }

        receiver.EndTransaction();
        return true;
    }
}
