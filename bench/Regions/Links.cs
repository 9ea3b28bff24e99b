namespace RaftCluster.Bench.Regions;

/// <summary>
/// The links between three nodes, of which the first leads, and the least times that follow from them.
/// </summary>
/// <param name="RoundTrips">In milliseconds: first to second, first to third, and second to third.</param>
/// <param name="Megabits">The rate of each direction of each link, in Mbit/s.</param>
/// <param name="LossPerThousand">How many packets of a thousand are lost.</param>
internal sealed record Links(IReadOnlyList<int> RoundTrips, int Megabits, int LossPerThousand)
{
    public const int Nodes = 3;

    public double BytesPerSecond => Megabits * 1e6 / 8;

    /// <summary>The leader's round trip to its nearest majority, in milliseconds.</summary>
    public int ToMajority => Math.Min(Between(0, 1), Between(0, 2));

    /// <summary>The round trip between two nodes, numbered from 0, in milliseconds.</summary>
    public int Between(int one, int other) => one == other ? 0 : RoundTrips[one + other - 1];

    /// <summary>How many milliseconds a link needs to carry some bytes.</summary>
    public double TimeFor(long bytes) => bytes * 1000 / BytesPerSecond;
}
