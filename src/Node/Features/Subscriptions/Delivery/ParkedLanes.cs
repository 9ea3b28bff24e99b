using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Tracks a subscription's parked lanes. A lane is the ordered queue of one key's events, and the window is the limited
/// set of events that the leader has in memory. So that one blocked key does not fill the window, its lane is parked:
/// the first reader of the change log skips its events, and this class records from where. When the lane is empty, a
/// second reader (<see cref="LaneRefill"/>) goes back and reads them. Not thread-safe.
/// </summary>
/// <remarks>
/// A parked lane is either waiting or refilling. For example, the event of key A at revision 5 keeps failing:
/// <code>
/// 1. Park          A waits from revision 8. The first reader skips A's events at 8 and 12, and goes on to 20.
/// 2. OnLeft        The event of 5 is finished. A is a candidate: its lane may be empty now.
/// 3. BeginRefill   It is empty, so A is refilling. The second reader starts at 8, and A accepts its events.
/// 4. Advance       The second reader reaches 20 too. A lacks nothing, and is no longer parked.
/// </code>
/// </remarks>
internal sealed class ParkedLanes
{
    // For each lane, the position from which its events were skipped. A refill advances _reached instead of this.
    private readonly Dictionary<ulong, EventPosition> _from = [];

    private readonly HashSet<ulong> _possiblyEmptyLanes = [];

    // The lanes that receive the second reader's events. They have all their events before _reached.
    private readonly HashSet<ulong> _refilling = [];
    private EventPosition _reached;

    // The parked lanes that are not refilling, oldest first.
    private readonly SortedSet<(EventPosition From, ulong Lane)> _waiting = [];

    // The lanes that were parked, began to refill or were forgotten since the last save.
    private HashSet<ulong> _changed = [];

    public int Count => _from.Count;

    /// <summary>Whether the second reader still has a lane to fill.</summary>
    public bool IsRefilling => _refilling.Count > 0;

    public bool HasCandidates => _possiblyEmptyLanes.Count > 0;

    /// <summary>The first position that the second reader has not read.</summary>
    public EventPosition Reached => _reached;

    public int ChangedCount => _changed.Count;

    /// <summary>The oldest revision that a lane lacks; <see cref="long.MaxValue"/> when none is parked.</summary>
    public long OldestRevision =>
        Math.Min(
            _waiting.Count > 0 ? _waiting.Min.From.Revision : long.MaxValue,
            IsRefilling ? _reached.Revision : long.MaxValue
        );

    public bool Contains(ulong lane) => _from.ContainsKey(lane);

    /// <summary>Records that the window has none of a lane's events from a position on. This ends its refill.</summary>
    public void Park(ulong lane, EventPosition from)
    {
        StopWaiting(lane);
        _from[lane] = from;
        _ = _waiting.Add((from, lane));
        _ = _refilling.Remove(lane);
        // A lane from saved progress may be empty already.
        _ = _possiblyEmptyLanes.Add(lane);
    }

    /// <summary>
    /// Forgets the lanes that were parked at a position or later, because the window reads all of that again. Only a
    /// window that is still loading calls this, so no lane is refilling.
    /// </summary>
    public void DiscardFrom(EventPosition position)
    {
        foreach (var lane in _from.Where(lane => lane.Value >= position).ToList())
        {
            StopWaiting(lane.Key);
            _ = _from.Remove(lane.Key);
        }
    }

    /// <summary>Called when an event has left its lane, which may now be empty and need a refill.</summary>
    public void OnLeft(ulong lane)
    {
        if (_from.ContainsKey(lane))
        {
            _ = _possiblyEmptyLanes.Add(lane);
        }
    }

    /// <summary>Begins to refill the lanes that have run empty. Call it only while no refill is running.</summary>
    /// <returns>Where the second reader begins; null when no lane needs it.</returns>
    public EventPosition? BeginRefill(Func<ulong, bool> isEmpty)
    {
        foreach (var lane in _possiblyEmptyLanes.Where(lane => _from.ContainsKey(lane) && isEmpty(lane)))
        {
            StopWaiting(lane);
            _ = _refilling.Add(lane);
        }

        _possiblyEmptyLanes.Clear();
        if (_refilling.Count == 0)
        {
            return null;
        }

        _reached = _refilling.Min(lane => _from[lane]);
        return _reached;
    }

    /// <summary>
    /// Whether a lane needs this event. The second reader may have started earlier, for another lane.
    /// </summary>
    public bool Accepts(ulong lane, EventPosition position) => _refilling.Contains(lane) && position >= _from[lane];

    /// <summary>
    /// Records that the second reader has read everything before a position. When it catches up with the first reader,
    /// its lanes lack nothing and are no longer parked.
    /// </summary>
    public void Advance(EventPosition position, EventPosition firstReader)
    {
        _reached = EventPosition.Max(_reached, position);
        if (_reached < firstReader)
        {
            return;
        }

        foreach (var lane in _refilling)
        {
            _ = _from.Remove(lane);
        }

        _changed.UnionWith(_refilling);
        _refilling.Clear();
    }

    /// <summary>Adds the lanes that have changed since the last call to a delta, or all to a snapshot.</summary>
    public ProgressDelta AddTo(ProgressDelta delta, bool isSnapshot)
    {
        List<ulong> lanes = isSnapshot ? [.. _from.Keys] : [.. _changed];
        _changed = [];
        return delta with
        {
            Changed = delta.Changed with
            {
                Parked = [.. lanes.Where(Contains).Select(lane => new ParkedLane(lane, _from[lane]))],
            },
            Unparked = [.. lanes.Where(lane => !Contains(lane))],
            Refilling = [.. lanes.Where(_refilling.Contains)],
            RefilledUpTo = IsRefilling ? _reached : default,
        };
    }

    // Called before a lane changes: it leaves the sorted set, and is saved with the next delta.
    private void StopWaiting(ulong lane)
    {
        _ = _waiting.Remove((_from.GetValueOrDefault(lane), lane));
        _ = _changed.Add(lane);
    }
}
