using System.Collections.Immutable;

namespace RaftCluster.Node.Leaderless;

/// <summary>A member's copy. A member that has lost its copy comes back with another id.</summary>
/// <param name="Node">The member.</param>
/// <param name="Id">The random id of its copy; 0 while the member has never told one.</param>
internal readonly record struct Disk(string Node, ulong Id);

/// <summary>Where a partition of a placed table is.</summary>
/// <param name="Step">The version of the table's layout in which this was last changed.</param>
/// <param name="Holders">The disks that hold it.</param>
/// <param name="Next">The disks that hold it after its move; empty when it does not move.</param>
internal sealed record Layout(long Step, ImmutableArray<Disk> Holders, ImmutableArray<Disk> Next)
{
    /// <summary>Whether it moves.</summary>
    public bool IsMoving => !Next.IsEmpty;

    /// <summary>The holders, and behind them the new ones among the next.</summary>
    public IEnumerable<Disk> All => Holders.Union(Next);

    /// <summary>
    /// The disks that must fetch it for its move. When copies become fewer, those that stay may all lack a write.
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

    /// <summary>The fewest holders that share a disk with every majority.</summary>
    public int Half => (Holders.Length + 1) / 2;

    /// <summary>
    /// Whether it may replace another in a step: it is unchanged, it keeps the holders, or it ends their move.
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

    /// <summary>The same for counting answers, on the node with a disk.</summary>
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
