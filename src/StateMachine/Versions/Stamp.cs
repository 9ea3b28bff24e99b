namespace RaftCluster.StateMachine.Versions;

/// <summary>Identifies a write by when and where it was made. The versions of a row are ordered by it.</summary>
/// <remarks>
/// For example, origin A writes a row at time 100, and origin B replaces that version while its own clock shows 90. B's
/// stamp gets the time 101, so it still sorts after A's.
/// </remarks>
/// <param name="Time">
/// In microseconds since 1970: the writer's clock, but later than every version that it replaced.
/// </param>
/// <param name="Origin">The id of the replica or site that wrote it.</param>
/// <param name="Number">
/// The number of the write at its origin. It only rises there, so a <see cref="VersionVector"/> needs only the highest.
/// </param>
public readonly record struct Stamp(long Time, ulong Origin, long Number) : IComparable<Stamp>
{
    /// <summary>
    /// Creates a stamp whose number is its time. Tables without a leader use only such stamps, so the numbers in their
    /// version vectors are times.
    /// </summary>
    public static Stamp At(long time, ulong origin) => new(time, origin, time);

    public int CompareTo(Stamp other)
    {
        if (Time != other.Time)
        {
            return Time.CompareTo(other.Time);
        }

        if (Origin != other.Origin)
        {
            return Origin.CompareTo(other.Origin);
        }

        return Number.CompareTo(other.Number);
    }

    public static bool operator <(Stamp left, Stamp right) => left.CompareTo(right) < 0;

    public static bool operator >(Stamp left, Stamp right) => left.CompareTo(right) > 0;

    public static bool operator <=(Stamp left, Stamp right) => left.CompareTo(right) <= 0;

    public static bool operator >=(Stamp left, Stamp right) => left.CompareTo(right) >= 0;
}
