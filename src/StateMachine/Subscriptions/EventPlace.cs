namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>The position of an event in a cluster's history.</summary>
/// <param name="Revision">Its transaction.</param>
/// <param name="Position">How many changes of the transaction come before it. Each row of a range counts.</param>
public readonly record struct EventPlace(long Revision, long Position) : IComparable<EventPlace>
{
    /// <summary>The position directly after this one.</summary>
    public EventPlace Next => new(Revision, Position + 1);

    /// <summary>Whether one comes before the other.</summary>
    public static bool operator <(EventPlace left, EventPlace right) => left.CompareTo(right) < 0;

    /// <summary>Whether one comes after the other.</summary>
    public static bool operator >(EventPlace left, EventPlace right) => left.CompareTo(right) > 0;

    /// <summary>Whether one does not come after the other.</summary>
    public static bool operator <=(EventPlace left, EventPlace right) => left.CompareTo(right) <= 0;

    /// <summary>Whether one does not come before the other.</summary>
    public static bool operator >=(EventPlace left, EventPlace right) => left.CompareTo(right) >= 0;

    /// <summary>The later of two positions.</summary>
    public static EventPlace Max(EventPlace one, EventPlace other) => one < other ? other : one;

    /// <inheritdoc/>
    public int CompareTo(EventPlace other) =>
        Revision != other.Revision ? Revision.CompareTo(other.Revision) : Position.CompareTo(other.Position);
}
