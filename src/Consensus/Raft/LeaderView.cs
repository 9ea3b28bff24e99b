namespace RaftCluster.Node.Consensus.Raft;

/// <summary>What <see cref="AppendWindow"/> needs to know of the leader and the link at one moment.</summary>
/// <param name="First">The first index in the leader's log.</param>
/// <param name="Last">The last index that the member may get.</param>
/// <param name="Read">The number of the newest linearizable read. Reads are numbered as they begin.</param>
/// <param name="RoundTrip">The link's round trip, for <see cref="Pacing"/>.</param>
/// <param name="Now">The time, from any fixed start.</param>
internal readonly record struct LeaderView(
    long First,
    long Last,
    long Committed,
    long Read,
    TimeSpan RoundTrip,
    TimeSpan Now
)
{
    /// <summary>Whether the member is a read replica that the leader does not feed itself.</summary>
    public bool OnlyPolls { get; init; }
}
