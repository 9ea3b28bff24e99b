namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>The position of an event in a cluster's history.</summary>
/// <param name="Position">How many changes of the transaction come before it. Each row of a range counts.</param>
public readonly record struct EventPosition(long Revision, long Position) : IComparable<EventPosition>
{
    public EventPosition Next => new(Revision, Position + 1);

    public static bool operator <(EventPosition left, EventPosition right) => left.CompareTo(right) < 0;

    public static bool operator >(EventPosition left, EventPosition right) => left.CompareTo(right) > 0;

    /// <summary>Whether one does not come after the other.</summary>
    public static bool operator <=(EventPosition left, EventPosition right) => left.CompareTo(right) <= 0;

    /// <summary>Whether one does not come before the other.</summary>
    public static bool operator >=(EventPosition left, EventPosition right) => left.CompareTo(right) >= 0;

    public static EventPosition Max(EventPosition one, EventPosition other) => one < other ? other : one;

    public int CompareTo(EventPosition other) =>
        Revision != other.Revision ? Revision.CompareTo(other.Revision) : Position.CompareTo(other.Position);
}
