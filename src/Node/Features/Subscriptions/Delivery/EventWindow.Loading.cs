using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <content>
/// The window is the unfinished events of a subscription that the leader has in memory. This part restores it from the
/// saved progress, on a new leader.
/// <para>
/// For example, the events 1 to 5 were handed out, and 2 and 4 are unfinished. The progress is "reached 6, open 2 and
/// 4". The constructor restores 2 and 4 without their keys, and queues them in <c>_awaitingMetadata</c>. Two positions
/// become 6: <c>_readUpTo</c>, from which on events are new, and <c>_listedUpTo</c>, before which a save lists each
/// unfinished event. The reader of the change log then starts at 2, supplies the keys of 2 and 4, and adds new events
/// from 6 on.
/// </para>
/// <para>
/// If there is no memory for event 4, both positions move back to 4. So 4 is read later as a new event, and the
/// finished event 5 is delivered again. Discarding progress in this way repeats events, but loses none.
/// </para>
/// </content>
internal sealed partial class EventWindow
{
    /// <summary>Resumes from saved progress.</summary>
    /// <param name="laneRule">A hash of the definition's options that assign events to lanes.</param>
    /// <param name="budget">Its part of the node's memory; with null, only the window's fixed limits apply.</param>
    public EventWindow(SubscriptionProgress saved, ulong laneRule, WindowBudget? budget)
    {
        _budget = budget;
        _laneRule = laneRule;
        Lanes = new Lanes(MarkChanged);
        _readUpTo = _listedUpTo = saved.Reached;

        // A lane is the queue of one key's events. It is parked if its events from some position on were skipped while
        // the key was blocked, and must still be read.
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

    private bool HasMemoryForSavedEvent => _budget is null || _budget.MayLoad(Bytes);

    // Puts one unfinished event of the saved progress back into the window, if there is memory for it.
    private void Load(OpenEvent open)
    {
        var hasMemory = HasMemoryForSavedEvent;
        if (open.IsDeadLetter)
        {
            // A dead letter that was being replayed. Without memory it is left out, and stays a dead letter.
            if (hasMemory)
            {
                Insert(Restore(open));
            }

            return;
        }

        // The progress was discarded from an earlier position on, so this event will be read as a new one.
        if (open.Place >= _readUpTo)
        {
            return;
        }

        if (!hasMemory)
        {
            // Skipping the event would lose it, so read everything from it on again.
            HasDiscardedProgress = true;
            _readUpTo = _listedUpTo = open.Place;
            Parked.DiscardFrom(open.Place);
            return;
        }

        var pending = Restore(open);
        Insert(pending);
        _awaitingMetadata.Enqueue(pending);
    }

    private static PendingEvent Restore(OpenEvent open) =>
        new(open.Place, open.IsDeadLetter)
        {
            Attempts = open.Attempts,
            Due = open.Due,
            Claim = open.Claim,
            ReturnedByClaim = open.Returned,
        };

    /// <summary>
    /// Discards the saved progress from a position on, with all saved events that still await their metadata. None of
    /// those may be before the position.
    /// </summary>
    private void DiscardFrom(EventPosition position)
    {
        while (_awaitingMetadata.TryDequeue(out var saved))
        {
            Finish(saved);
        }

        Parked.DiscardFrom(position);
        _readUpTo = _listedUpTo = position;
    }
}
