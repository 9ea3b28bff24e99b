using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class moves partitions between the members' disks, on the leader. This part is the first step of a move: it
/// chooses the partitions to move, and names their next owners beside the current ones. For example, a partition is on
/// the disks {A, B, C}, and the planner wants it on {A, B, D}. Its layout keeps those <c>Owners</c>, and gets {A, B, D}
/// as <c>Next</c>. From then on, writes go to D too, and D is a fetcher: a disk that must fetch the older rows. If the
/// owners changed at once, D would count for reads while it is still empty. PartitionMover.Finishing.cs has the later
/// steps.
/// </content>
internal sealed partial class PartitionMover
{
    /// <summary>Starts moves toward the plan, first for partitions that lack a replica.</summary>
    /// <param name="layouts">
    /// The draft of the next layout, by partition number: a copy of the committed one, in which the caller has ended
    /// the finished moves. This method adds the new ones.
    /// </param>
    /// <param name="version">The version that the table's layout gets with that commit.</param>
    private static int StartMoves(
        Table table,
        TableLayout committed,
        PartitionLayout[] layouts,
        MemberStates members,
        long version
    )
    {
        var planner = new Planner(members.Candidates, n: table.Definition.Leaderless!.N!.Value, table.Name);

        // The plan has the desired owners of each partition. It treats the running moves as if they had finished.
        var plan = planner.Plan(layouts.Select(layout => layout.IsMoving ? layout.Next : layout.Owners));

        // For each disk, the number of partitions that it is fetching.
        var pendingMoves = layouts.SelectMany(layout => layout.Fetchers).CountBy(disk => disk).ToDictionary();

        // If many moves have finished since the last commit, and none is left, the partitions must be small. The
        // commits then take longer than the fetching, so more moves may start at once.
        var areSmall = pendingMoves.Count == 0 && CountCompletedMoves(committed, layouts) >= MoveLimits.Maximum;

        var misplaced = FindMisplaced(committed, layouts, plan, members);
        var started = 0;
        foreach (var number in misplaced.Where(HasCompletePlan))
        {
            var move = new PartitionLayout(version, layouts[number].Owners, Next: plan[number]);
            if (!CanStart(move, members, pendingMoves, areSmall))
            {
                continue;
            }

            foreach (var fetcher in move.Fetchers)
            {
                pendingMoves[fetcher] = pendingMoves.GetValueOrDefault(fetcher) + 1;
            }

            layouts[number] = move;
            started++;
#if CHAOS
            // A deliberate bug, which the chaos tests must detect: the owners switch at once, without a move.
            layouts[number] = StateMachine.Mutant.Is(StateMachine.PlacementMutants.SwitchWithoutJoint)
                ? new(version, plan[number], [])
                : move;
#endif
        }

        return started;

        // A partition waits while the planner has found too few owners for it. Replicas is the number that each should
        // get: the table's n, or less if too few members are to own any partitions.
        bool HasCompletePlan(int number) => plan[number].Length == planner.Replicas && planner.Replicas > 0;
    }

    /// <summary>
    /// The numbers of the partitions whose owners differ from the plan. Those with the fewest surviving owners come
    /// first. An owner survives as long as it is a member, and has not lost its disk.
    /// </summary>
    private static List<int> FindMisplaced(
        TableLayout committed,
        PartitionLayout[] layouts,
        ImmutableArray<Disk>[] plan,
        MemberStates members
    )
    {
        return Enumerable
            .Range(0, layouts.Length)
            .Where(number => !WasMoving(number) && !HasPlannedOwners(number))
            .OrderBy(number => SurvivingDisks(layouts[number].Owners, members.Candidates).Count)
            .ToList();

        // The end of a partition's move must be committed before its next move starts.
        bool WasMoving(int number) => committed.Partitions[number].IsMoving;

        bool HasPlannedOwners(int number) => plan[number].ToHashSet().SetEquals(layouts[number].Owners);
    }

    /// <summary>
    /// Counts the partitions whose owners are now the next owners of the committed layout. Completing a move reuses
    /// that array, so comparing the references is enough.
    /// </summary>
    private static int CountCompletedMoves(TableLayout committed, PartitionLayout[] layouts) =>
        committed.Partitions.Where((before, number) => layouts[number].Owners == before.Next).Count();

    /// <summary>
    /// Whether a move may start now. There are three conditions:
    /// <list type="number">
    /// <item>Each fetcher is below its limit of moves.</item>
    /// <item>The move would not be cancelled at once (<see cref="CannotFinish"/>), as when most current owners are
    /// lost, or a new owner has left or has a low disk.</item>
    /// <item>The fetchers and the surviving owners all respond, because each fetcher reads from every such
    /// owner.</item>
    /// </list>
    /// </summary>
    private static bool CanStart(
        PartitionLayout move,
        MemberStates members,
        Dictionary<Disk, int> pendingMoves,
        bool areSmall
    )
    {
        var areFetchersBelowLimit = move.Fetchers.All(disk =>
            pendingMoves.GetValueOrDefault(disk) < MoveLimitOf(disk, move, members, areSmall)
        );
        if (!areFetchersBelowLimit || CannotFinish(move, members))
        {
            return false;
        }

        var survivingOwners = SurvivingDisks(move.Owners, members.Candidates);
        return survivingOwners.Concat(move.Fetchers).All(disk => members.Of(disk).IsResponding);
    }

    /// <summary>
    /// How many moves may be pending for a fetcher. A disk that earlier moves have made low on space has a lower limit.
    /// That limit does not apply to a partition that the disk already owns, which needs no more space. (When a table's
    /// number of replicas is lowered, the remaining owners fetch the writes that only the leaving ones have.)
    /// </summary>
    private static int MoveLimitOf(Disk disk, PartitionLayout move, MemberStates members, bool areSmall)
    {
        var limit = move.Owners.Contains(disk) ? MoveLimits.Maximum : members.Of(disk).MoveLimit;
        return areSmall && limit == MoveLimits.Maximum ? MoveLimits.MaximumWhenSmall : limit;
    }
}
