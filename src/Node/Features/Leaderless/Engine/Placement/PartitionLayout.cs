using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Identifies a member's replica. A member that has lost its replica comes back with another id.</summary>
/// <param name="Id">The random id of its replica, or <see cref="UnknownId"/>.</param>
internal readonly record struct Disk(string Node, ulong Id)
{
    /// <summary>The placeholder for a member that has never reported its id. No replica has it.</summary>
    public const ulong UnknownId = 0;
}

/// <summary>
/// Which disks own (store) one partition of a placed table, whose rows are spread over the members. During a move it
/// names both the current and the next owners, and requests need a quorum in each set.
/// </summary>
/// <remarks>
/// For example, a partition moves from {A, B, C} to {A, B, D}. Meanwhile a majority request needs two of A, B and C,
/// and also two of A, B and D. When D has fetched the rows, the next layout has only {A, B, D}.
/// </remarks>
/// <param name="Version">The version of the table's layout in which this partition's layout last changed.</param>
/// <param name="Next">The disks that own it after its move; empty when it is not moving.</param>
internal sealed record PartitionLayout(long Version, ImmutableArray<Disk> Owners, ImmutableArray<Disk> Next)
{
    public bool IsMoving => !Next.IsEmpty;

    /// <summary>The owners, followed by the new ones among the next owners.</summary>
    public IEnumerable<Disk> AllDisks => Owners.Union(Next);

    /// <summary>
    /// The disks that must fetch the partition for its move: usually only the new owners. If the move lowers the number
    /// of replicas, all next owners fetch. For example, in a move from five owners to two of them, a write that a
    /// majority acknowledged may be on only the three that leave.
    /// </summary>
    public IEnumerable<Disk> Fetchers
    {
        get
        {
#if CHAOS
            if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.ShrinkWithoutFill))
            {
                return Next.Except(Owners);
            }
#endif
            return Next.Length < Owners.Length ? Next : Next.Except(Owners);
        }
    }

    /// <summary>
    /// The smallest number of owners that overlaps every majority, and so has every write that a majority acknowledged:
    /// 2 of 3, 2 of 4, or 3 of 5. With fewer owners left, a move could lose such a write.
    /// </summary>
    public int MinSurvivingOwners => (Owners.Length + 1) / 2;

    /// <summary>
    /// Whether this layout may follow <paramref name="before"/>, in a table's layout that gets the version
    /// <paramref name="version"/>. The owners may change only by completing a move, or the new ones would lack rows.
    /// </summary>
    public bool MayReplace(PartitionLayout before, long version)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.SwitchWithoutJoint))
        {
            return true;
        }

#endif
        if (this == before)
        {
            return true;
        }

        // These compare the arrays by reference. PartitionMover reuses the array of the layout before.
        var startsOrCancelsMove = Owners == before.Owners;
        var completesMove = Owners == before.Next;
        return Version == version && (startsOrCancelsMove || completesMove);
    }

    /// <summary>
    /// Converts the layout to the form in which the node with the disk <paramref name="localDisk"/> counts quorums: a
    /// list of all disks, and a bit mask over it for each set of owners.
    /// </summary>
    /// <remarks>
    /// In a move from {A, B, C} to {A, B, D}, the list is [A, B, C, D]. With A as the lowest bit, the current owners
    /// are 0b0111, and the next ones 0b1011. The local index is -1 if this node's disk is not in the list.
    /// </remarks>
    public ReplicaSet ToReplicaSet(Disk localDisk)
    {
        ImmutableArray<Disk> all = [.. AllDisks];
        var nextMask = Next.Aggregate(0ul, (set, disk) => set | (1ul << all.IndexOf(disk)));
        return new ReplicaSet(
            Version,
            Nodes: [.. all.Select(disk => disk.Node)],
            LocalIndex: all.IndexOf(localDisk),
            Current: ReplicaSet.MaskOfFirst(Owners.Length),
            Next: nextMask
        )
        {
            Disks = [.. all.Select(disk => disk.Id)],
        };
    }
}
