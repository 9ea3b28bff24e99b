using System.Collections.Immutable;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>Identifies a member's replica. A member that has lost its replica comes back with another id.</summary>
/// <param name="Node">The member.</param>
/// <param name="Id">The random id of its replica; 0 until the member has reported one.</param>
internal readonly record struct Disk(string Node, ulong Id);

/// <summary>
/// Which disks own one partition of a placed table. During a move it names both the current and the next owners, and
/// requests need a quorum in each set.
/// </summary>
/// <remarks>
/// For example, a partition moves from {A, B, C} to {A, B, D}. Meanwhile a majority request needs two of A, B and C,
/// and also two of A, B and D. When D has fetched the rows, the next layout has only {A, B, D}.
/// </remarks>
/// <param name="Version">The version of the table's layout in which this partition's layout last changed.</param>
/// <param name="Owners">The disks that own it.</param>
/// <param name="Next">The disks that own it after its move; empty when it is not moving.</param>
internal sealed record PartitionLayout(long Version, ImmutableArray<Disk> Owners, ImmutableArray<Disk> Next)
{
    /// <summary>Whether it is moving.</summary>
    public bool IsMoving => !Next.IsEmpty;

    /// <summary>The owners, followed by the new ones among the next owners.</summary>
    public IEnumerable<Disk> All => Owners.Union(Next);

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
    /// The smallest number of owners that overlaps every majority, and so has every write that a majority acknowledged.
    /// </summary>
    public int MinOverlap => (Owners.Length + 1) / 2;

    /// <summary>
    /// Whether this layout may follow <paramref name="before"/> in the table's layout version
    /// <paramref name="version"/>: it is unchanged, it keeps the owners, or it completes their move.
    /// </summary>
    public bool MayReplace(PartitionLayout before, long version)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.SwitchWithoutJoint))
        {
            return true;
        }

#endif
        return this == before || (Version == version && (Owners == before.Owners || Owners == before.Next));
    }

    /// <summary>
    /// Converts the layout to a replica set, in which quorums are counted, for the node with the disk
    /// <paramref name="localDisk"/>.
    /// </summary>
    public ReplicaSet ToReplicaSet(Disk localDisk)
    {
        ImmutableArray<Disk> all = [.. All];
        // Both sets are bit masks over that array, in which the current owners come first.
        var next = Next.Aggregate(0ul, (set, disk) => set | (1ul << all.IndexOf(disk)));
        return new ReplicaSet(
            Version,
            [.. all.Select(disk => disk.Node)],
            all.IndexOf(localDisk),
            ReplicaSet.MaskOfFirst(Owners.Length),
            next
        )
        {
            Disks = [.. all.Select(disk => disk.Id)],
        };
    }
}
