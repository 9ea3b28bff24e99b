namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>The position of an event in a cluster's history.</summary>
/// <param name="Revision">Its transaction.</param>
/// <param name="Position">How many changes of the transaction come before it. Each row of a range counts.</param>
public readonly record struct EventPosition(long Revision, long Position) : IComparable<EventPosition>
{
    /// <summary>The position directly after this one.</summary>
    public EventPosition Next => new(Revision, Position + 1);

    /// <summary>Whether one comes before the other.</summary>
    public static bool operator <(EventPosition left, EventPosition right) => left.CompareTo(right) < 0;

    /// <summary>Whether one comes after the other.</summary>
    public static bool operator >(EventPosition left, EventPosition right) => left.CompareTo(right) > 0;

    /// <summary>Whether one does not come after the other.</summary>
    public static bool operator <=(EventPosition left, EventPosition right) => left.CompareTo(right) <= 0;

    /// <summary>Whether one does not come before the other.</summary>
    public static bool operator >=(EventPosition left, EventPosition right) => left.CompareTo(right) >= 0;

    /// <summary>The later of two positions.</summary>
    public static EventPosition Max(EventPosition one, EventPosition other) => one < other ? other : one;

    public int CompareTo(EventPosition other) =>
        Revision != other.Revision ? Revision.CompareTo(other.Revision) : Position.CompareTo(other.Position);
}
