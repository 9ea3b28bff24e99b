using System.Numerics;
using RaftCluster.Node.Tables;

namespace RaftCluster.Node.Leaderless;

/// <summary>The copies that a request must reach. The table decides what the request leaves out.</summary>
/// <param name="W">How many disks must have a write.</param>
/// <param name="R">How many copies must answer a read.</param>
/// <param name="Sloppy">Whether fewer are enough when the others are out of reach, one at least.</param>
/// <param name="N">How many copies the client counts on.</param>
internal readonly record struct RowOptions(int? W = null, int? R = null, bool? Sloppy = null, int? N = null)
{
    /// <summary>Stands for all copies, however many those are.</summary>
    public const int All = LeaderlessSettings.All;

    /// <summary>Stands for more than half of them.</summary>
    public const int Majority = -2;

    /// <summary>Which attempt of a write the request is; null when that is unknown.</summary>
    public WriteAttempt? Attempt { get; init; }

    /// <summary>Refuses numbers that a table with so many copies does not have; null when it has them.</summary>
    public RowOutcome? Check(int copies)
    {
        if (N is not (null or All) && N != copies)
        {
            return new RowOutcome.OtherCopies(copies);
        }

        return W > copies || R > copies ? new RowOutcome.BeyondCopies(W > copies ? "w" : "r", copies) : null;
    }

    /// <summary>The same, completed by a table's.</summary>
    public RowOptions In(Table table)
    {
        var settings = table.Definition.Leaderless!;
        return this with
        {
            W = W ?? settings.W,
            R = R ?? settings.R,
            Sloppy = Sloppy ?? settings.Sloppy,
            N = Partitions.ArePlaced(table) ? settings.N : null,
        };
    }

    /// <summary>
    /// The quorum among some holders. A table's number means all of them in a cluster that has shrunk below it.
    /// </summary>
    public Quorum QuorumOf(HolderSet all, bool isWrite)
    {
        var asked = isWrite ? W : R;
        var next = all.Next == 0 ? 0 : Among(asked, BitOperations.PopCount(all.Next));
#if CHAOS
        next = !isWrite && StateMachine.Mutant.Is(StateMachine.PlacementMutants.ReadOldOnly) ? 0 : next;
#endif
        return new Quorum(all, Among(asked, Math.Max(1, all.Copies)), next, Sloppy == true);
    }

    /// <summary>
    /// After n was lowered, a partition has more holders until it has moved. A number that is all or most of n then
    /// means all or most of those, or reads and writes could miss each other.
    /// </summary>
    private int Among(int? asked, int copies) => asked switch
    {
        null or Majority => (copies / 2) + 1,
        All => copies,
        > 1 when copies > N && asked == N => copies,
        { } count when copies > N && count > N / 2 => Math.Max(count, (copies / 2) + 1),
        { } count => Math.Min(count, copies),
    };
}
