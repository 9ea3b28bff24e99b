using System.Collections.Immutable;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// Turns the window into progress to save. That lists the replayed letters and the changes before <c>_savedUpTo</c>.
/// Later changes were never handed out, and the next leader reads them again. The window records which of the listed
/// events have changed, so that a save does not walk the others.
/// </content>
internal sealed partial class EventWindow
{
    // The changes from _savedUpTo on.
    private readonly SortedSet<EventPosition> _unlisted = [];

    // The events that were listed, changed or removed since the last save.
    private HashSet<EventPosition> _changed = [];

    /// <summary>Where the next leader starts to read new events. The unfinished ones before it are listed.</summary>
    public EventPosition Reached => _unlisted.Count > 0 ? _unlisted.Min : _readUpTo;

    /// <summary>How many events and lanes a snapshot lists.</summary>
    public int SnapshotCount => _changes.Count - _unlisted.Count + _letters.Count + Parked.Count;

    /// <summary>How many events and lanes the next delta lists.</summary>
    public int DeltaCount => _changed.Count + Parked.ChangedCount;

    /// <summary>
    /// Includes an event in the saved progress from now on, because reading it again would lose its state. Letters are
    /// always included.
    /// </summary>
    public void IncludeInProgress(PendingEvent pending)
    {
        _savedUpTo = pending.IsLetter ? _savedUpTo : EventPosition.Max(_savedUpTo, pending.Position.Next);
        while (_unlisted.Count > 0 && _unlisted.Min is var first && first < _savedUpTo)
        {
            _ = _unlisted.Remove(first);
            _ = _changed.Add(first);
        }
    }

    /// <summary>Returns what has changed since the last call, or everything for a snapshot.</summary>
    /// <param name="cluster">The cluster's id.</param>
    /// <param name="isSnapshot">Whether to list everything.</param>
    /// <param name="becomingLetters">Events that the same transaction writes as dead letters.</param>
    /// <param name="keepsLettersOpen">
    /// Whether those stay unfinished and block their lanes, because the subscription stops a key on failure.
    /// </param>
    public ProgressDelta TakeDelta(
        ulong cluster,
        bool isSnapshot,
        IReadOnlySet<PendingEvent> becomingLetters,
        bool keepsLettersOpen
    )
    {
        var changed = _changed;
        _changed = [];
        changed.UnionWith(becomingLetters.Select(static one => one.Position));
        var events = isSnapshot
            ? _changes.Values.TakeWhile(IsListed).Concat(_letters.Values)
            : changed.Order().Select(Find).OfType<PendingEvent>().Where(IsListed);
#if CHAOS
        events = events.Where(static one =>
            one.Claim >= 0 || !StateMachine.Mutant.Is(StateMachine.Mutant.ProgressBeforeResponse)
        );
#endif
        var others = events.Where(one => !becomingLetters.Contains(one)).Select(static one => one.ToOpen());
        var openLetters = becomingLetters
            .Where(one => keepsLettersOpen && !one.IsFinished)
            .Select(static one => one.ToOpen() with { IsDeadLetter = true });
        ImmutableArray<OpenEvent> open = [.. others, .. openLetters];

        var progress = new SubscriptionProgress(cluster, Reached) { Open = open, LaneRule = _laneRule };
        var delta = new ProgressDelta(progress)
        {
            Closed = isSnapshot ? [] : [.. changed.Except(open.Select(static one => one.Place))],
        };
        return Parked.AddTo(delta, isSnapshot);
    }

    private bool IsListed(PendingEvent pending) => pending.IsLetter || pending.Position < _savedUpTo;

    private void MarkChanged(PendingEvent pending)
    {
        if (IsListed(pending))
        {
            _ = _changed.Add(pending.Position);
        }
    }
}
