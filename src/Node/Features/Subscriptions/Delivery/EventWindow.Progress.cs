using System.Collections.Immutable;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// The window is the unfinished events of a subscription that the leader has in memory: changes from the change log
/// (<c>_changes</c>), and dead letters that are being replayed (<c>_letters</c>). This part turns it into the progress
/// that is saved for the next leader: a full snapshot, or a delta with what has changed since the last save.
/// <para>
/// For example, the events 1 to 9 were read (<c>_readUpTo</c> is 10), 1 to 5 were handed out (<c>_listedUpTo</c> is 6),
/// and 2 and 4 have not finished. The progress is "reached 6, open 2 and 4". So 2 and 4 are "listed": saved one by one,
/// with their attempts and claims. Letters always are. The events 6 to 9 are "unlisted": they have no such state, so
/// the next leader can simply read them again.
/// </para>
/// </content>
internal sealed partial class EventWindow
{
    // The unlisted changes: those from _listedUpTo on, which no save lists one by one.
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
    /// Makes an event listed, because it now has state, such as a claim, that reading it again would lose. The progress
    /// has only one position for the boundary, so all earlier changes become listed too.
    /// </summary>
    public void IncludeInProgress(PendingEvent pending)
    {
        if (!pending.IsLetter)
        {
            _listedUpTo = EventPosition.Max(_listedUpTo, pending.Position.Next);
        }

        while (_unlisted.Count > 0 && _unlisted.Min is var first && first < _listedUpTo)
        {
            _ = _unlisted.Remove(first);
            _ = _changed.Add(first);
        }
    }

    /// <summary>Returns what has changed since the last call, or everything for a snapshot.</summary>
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
        changed.UnionWith(becomingLetters.Select(static pending => pending.Position));

        // A snapshot has all listed events. A delta has the changed ones that are listed and still in the window.
        var events = isSnapshot
            ? _changes.Values.TakeWhile(IsListed).Concat(_letters.Values)
            : changed.Order().Select(Find).OfType<PendingEvent>().Where(IsListed);
#if CHAOS
        events = events.Where(static pending =>
            pending.Claim >= 0 || !StateMachine.Mutant.Is(StateMachine.Mutant.ProgressBeforeResponse)
        );
#endif
        // An event that becomes a dead letter is finished, unless it has to keep blocking its key.
        var stillOpen = events
            .Where(pending => !becomingLetters.Contains(pending))
            .Select(static pending => pending.ToOpen());
        var openLetters = becomingLetters
            .Where(pending => keepsLettersOpen && !pending.IsFinished)
            .Select(static pending => pending.ToOpen() with { IsDeadLetter = true });
        ImmutableArray<OpenEvent> open = [.. stillOpen, .. openLetters];

        var progress = new SubscriptionProgress(cluster, Reached) { Open = open, LaneRule = _laneRule };

        // A changed event that is no longer open has left the window, so the delta lists it as closed.
        var delta = new ProgressDelta(progress)
        {
            Closed = isSnapshot ? [] : [.. changed.Except(open.Select(static listed => listed.Place))],
        };

        // Parked lanes are keys whose events were skipped while they were blocked, and must still be read.
        return Parked.AddTo(delta, isSnapshot);
    }

    private bool IsListed(PendingEvent pending) => pending.IsLetter || pending.Position < _listedUpTo;

    // Includes a changed event in the next delta, unless it is unlisted.
    private void MarkChanged(PendingEvent pending)
    {
        if (IsListed(pending))
        {
            _ = _changed.Add(pending.Position);
        }
    }
}
