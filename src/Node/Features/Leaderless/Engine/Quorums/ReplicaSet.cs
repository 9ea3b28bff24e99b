using System.Collections.Immutable;
using System.Numerics;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The nodes that store the replicas of a partition of a table without a leader. Subsets are bit masks, with one bit
/// for each index in <paramref name="Nodes"/>.
/// </summary>
/// <remarks>
/// For example, during a move from {A, B, C} to {A, B, D}, the nodes are [A, B, C, D]. With A as the lowest bit,
/// <c>Current</c> is 0b0111 and <c>Next</c> is 0b1011.
/// </remarks>
/// <param name="Version">
/// A number that rises when the set changes. A response counts only for the version of the set under which it was
/// requested.
/// </param>
/// <param name="Nodes">Their names.</param>
/// <param name="LocalIndex">This node's index among them; -1 when it is none of them.</param>
/// <param name="Current">The mask of those that own the partition now.</param>
/// <param name="Next">The mask of those that own it after its move; 0 when it is not moving.</param>
internal sealed record ReplicaSet(
    long Version,
    ImmutableArray<string> Nodes,
    int LocalIndex,
    ulong Current,
    ulong Next = 0
)
{
    /// <summary>
    /// For each node, the id of the replica (disk) to which the partition is assigned. The array is unset
    /// (<c>default</c>) for a table that all voters store, where any disk counts.
    /// </summary>
    public ImmutableArray<ulong> Disks { get; init; }

    /// <summary>
    /// Whether the partition belongs to a placed table, whose rows are each stored on only some of the members.
    /// </summary>
    public bool IsPlaced => !Disks.IsDefault;

    public bool IncludesThisNode => LocalIndex >= 0;

    public bool IsMoving => Next != 0;

    public int Replicas => BitOperations.PopCount(Current);

    public int Majority => (Replicas / 2) + 1;

    /// <summary>The replica set of a table that all voters store.</summary>
    public static ReplicaSet Of(ReplicaNodes members) =>
        new(members.Configuration, members.Nodes, members.LocalIndex, MaskOfFirst(members.Nodes.Length));

    public static ulong MaskOfFirst(int count) => count == 0 ? 0 : ulong.MaxValue >> (64 - count);

    /// <summary>
    /// Whether a response comes from the disk that the layout names. A node that has lost its disk responds with
    /// another id, and must not count.
    /// </summary>
    public bool IsFromExpectedDisk(int replicaIndex, in ReplicaResponse response)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.DiskByName))
        {
            return true;
        }
#endif
        return !IsPlaced || Disks[replicaIndex] == response.Disk;
    }
}
