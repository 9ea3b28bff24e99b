using System.Numerics;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// How many of a partition's replicas one request must reach. While the partition moves, it needs a quorum among both
/// the current and the next owners. Sets of replicas are bit masks, with one bit for each node of the replica set.
/// <c>ReplicaSet.Current</c> is the mask of the current owners, and <c>ReplicaSet.Next</c> that of the next ones.
/// </summary>
/// <param name="Needed">How many of the current owners must respond.</param>
/// <param name="NeededNext">How many of the next owners must respond; 0 unless the partition moves.</param>
/// <param name="IsSloppy">Whether the request makes do with one replica when the others seem down.</param>
internal readonly record struct Quorum(ReplicaSet ReplicaSet, int Needed, int NeededNext, bool IsSloppy)
{
    /// <summary>
    /// Whether a read misses its quorum rather than wait for replicas that seem down. It still queries them, so that
    /// their return is noticed.
    /// </summary>
    public bool SkipsDown { get; init; }

    /// <summary>
    /// This quorum, lowered to no more than a majority of each set. That is enough for the read phase of a write.
    /// </summary>
    public Quorum AtMostMajority() =>
        this with
        {
            Needed = Math.Min(Needed, ReplicaSet.Majority),
            NeededNext = Math.Min(NeededNext, MajorityOfNextOwners),
        };

    /// <summary>Whether the request fails without a majority of the replicas. Any two such quorums overlap.</summary>
    public bool RequiresMajority => !IsSloppy && Needed >= ReplicaSet.Majority;

    /// <summary>
    /// Whether other members may store the row for unreachable owners. That needs a placed table, whose rows are each
    /// stored on only some members.
    /// </summary>
    public bool AllowsStandIns => IsSloppy && ReplicaSet.IsPlaced;

    private int MajorityOfNextOwners => (BitOperations.PopCount(ReplicaSet.Next) / 2) + 1;

    /// <summary>
    /// How many of the given replicas count. The result stays below <see cref="Needed"/> while the next owners lack
    /// their quorum, so that callers can check both quorums by comparing one number with <see cref="Needed"/>.
    /// </summary>
    /// <remarks>
    /// For example, a partition moves from {A, B, C} to {A, B, D}, and each set needs two. A and C count as only 1,
    /// because the next owners lack one response. A and B count as 2.
    /// </remarks>
    public int Count(ulong mask)
    {
        var currentOwners = BitOperations.PopCount(mask & ReplicaSet.Current);
        var missingNextOwners = NeededNext - BitOperations.PopCount(mask & ReplicaSet.Next);
        if (missingNextOwners <= 0)
        {
            return currentOwners;
        }

        // Stay below Needed by as many responses as the next owners lack.
        return Math.Max(0, Math.Min(currentOwners, Needed - missingNextOwners));
    }

    public bool IsReachedBy(ulong mask) => Count(mask) >= Needed;

    /// <summary>Whether this many responses are the quorum, or at least the one that a sloppy request needs.</summary>
    public bool MayContinueWith(int responses) => responses >= Needed || (IsSloppy && responses > 0);

    /// <summary>
    /// Whether a replica's response counts for a read. One that may have lost writes never does. A newcomer, a former
    /// learner that got its vote recently, may lack a write that all earlier voters have, so it counts only in a
    /// majority.
    /// </summary>
    /// <remarks>
    /// For example, two of A, B and C have stored a write, and then D gets a vote. A read of only D would miss the
    /// write. A majority is three of the four, so it includes one of those two.
    /// </remarks>
    public bool Trusts(Completeness completeness) =>
        completeness == Completeness.Complete
        || (completeness == Completeness.Newcomer && Needed >= ReplicaSet.Majority);
}
