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
/// <param name="Step">The version of the table's layout in which this was last changed.</param>
/// <param name="Holders">The disks that own it.</param>
/// <param name="Next">The disks that own it after its move; empty when it is not moving.</param>
internal sealed record Layout(long Step, ImmutableArray<Disk> Holders, ImmutableArray<Disk> Next)
{
    /// <summary>Whether it is moving.</summary>
    public bool IsMoving => !Next.IsEmpty;

    /// <summary>The owners, followed by the new ones among the next owners.</summary>
    public IEnumerable<Disk> All => Holders.Union(Next);

    /// <summary>
    /// The disks that must fetch it for its move. When replicas become fewer, that is all next owners, because those
    /// that stay may all lack a write.
    /// </summary>
    public IEnumerable<Disk> Fillers
    {
        get
        {
#if CHAOS
            if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.ShrinkWithoutFill))
            {
                return Next.Except(Holders);
            }
#endif
            return Next.Length < Holders.Length ? Next : Next.Except(Holders);
        }
    }

    /// <summary>The smallest number of owners that overlaps every majority.</summary>
    public int Half => (Holders.Length + 1) / 2;

    /// <summary>
    /// Whether it may replace another layout in a step: it is unchanged, it keeps the owners, or it completes their
    /// move.
    /// </summary>
    public bool Follows(Layout before, long step)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.SwitchWithoutJoint))
        {
            return true;
        }

#endif
        return this == before || (Step == step && (Holders == before.Holders || Holders == before.Next));
    }

    /// <summary>
    /// Converts it to the form in which quorums are counted, for the node with the disk <paramref name="own"/>.
    /// </summary>
    public HolderSet SeenBy(Disk own)
    {
        ImmutableArray<Disk> all = [.. All];
        var next = Next.Aggregate(0ul, (set, disk) => set | (1ul << all.IndexOf(disk)));
        return new HolderSet(
            Step, [.. all.Select(disk => disk.Node)], all.IndexOf(own), HolderSet.First(Holders.Length), next)
        {
            Disks = [.. all.Select(disk => disk.Id)],
        };
    }
}
