namespace RaftCluster.Node.Operations.Retention;

/// <summary>How much history is kept: a revision stays readable while both bounds allow it.</summary>
/// <param name="Age">How long a revision stays readable after the next one; null for no limit.</param>
/// <param name="Revisions">How many revisions stay readable before the newest; null for all.</param>
public sealed record RetentionPolicy(TimeSpan? Age, long? Revisions)
{
    /// <summary>
    /// The oldest revision to retain. The revision that was current at the age limit stays, so that a read as of that
    /// moment still works.
    /// </summary>
    /// <param name="oldest">The oldest revision that can be read now.</param>
    /// <param name="timeOf">
    /// When a revision from <paramref name="oldest"/> to <paramref name="newest"/> was made; it never decreases.
    /// </param>
    /// <param name="now">The leader's time.</param>
    public long FloorOf(long oldest, long newest, Func<long, DateTimeOffset> timeOf, DateTimeOffset now)
    {
        var floor = Revisions is { } count ? Math.Max(oldest, newest - count) : oldest;
        return Age is { } age && floor < newest ? Math.Max(floor, NewestAt(floor, newest, timeOf, now - age)) : floor;
    }

    /// <summary>
    /// The last revision made at or before a moment, by binary search; <paramref name="low"/> when there is none.
    /// </summary>
    private static long NewestAt(long low, long high, Func<long, DateTimeOffset> timeOf, DateTimeOffset moment)
    {
        while (low < high)
        {
            var middle = low + ((high - low + 1) / 2);
            if (timeOf(middle) <= moment)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return low;
    }
}
