using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>A member's share of a placed table.</summary>
/// <param name="Partitions">How many partitions it owns.</param>
/// <param name="Incoming">How many it is fetching.</param>
internal sealed record MemberShare(Candidate Member, int Partitions, int Incoming);

/// <summary>
/// What <c>raftctl table placement</c> shows of a table whose partitions are spread over the members: which members own
/// how many partitions, what is moving, and what is wrong.
/// </summary>
/// <param name="Waiting">How many partitions should move and have not started to.</param>
/// <param name="Warnings">What an operator should know, with the cause.</param>
internal sealed record PlacementReport(
    Table Table,
    TableLayout Layout,
    IReadOnlyList<MemberShare> Members,
    int Waiting,
    bool IsPaused,
    IReadOnlyList<string> Warnings
)
{
    public int Moving => Layout.Partitions.Count(layout => layout.IsMoving);

    /// <summary>How many partitions lack a replica, because an owner was removed or has lost its disk.</summary>
    public int Degraded { get; init; }

    /// <summary>The members that block moves or a removal, because they are silent or low on space.</summary>
    public IReadOnlyList<string> WaitsFor { get; init; } = [];

    /// <summary>Whether nothing is moving, and nothing is left to move.</summary>
    public bool IsSettled => Moving + Waiting == 0;

    /// <summary>
    /// How many partitions have no majority among the reachable members. A moving one needs a majority of its current
    /// owners, and one of its next owners.
    /// </summary>
    public int CountUnavailable(IReadOnlySet<string> reachable)
    {
        return Layout.Partitions.Count(partition =>
            LacksMajority(partition.Owners) || (partition.IsMoving && LacksMajority(partition.Next))
        );

        // Half is no majority: 2 of 3 are enough, but 2 of 4 are not.
        bool LacksMajority(ImmutableArray<Disk> owners) =>
            2 * owners.Count(disk => reachable.Contains(disk.Node)) <= owners.Length;
    }

    /// <summary>
    /// Builds a report from the log's state alone, without polling any member. It plans the table as the leader would,
    /// and compares that plan with the layout to find the moves that are still to come.
    /// </summary>
    /// <param name="settings">The members' disks, zones and weights, and whether moves are paused.</param>
    /// <param name="epoch">The cluster's epoch, which each recovery raises.</param>
    public static PlacementReport Of(
        Table table,
        TableLayout layout,
        PlacementSettings settings,
        ImmutableArray<string> nodes,
        int epoch
    )
    {
        // n is the number of replicas of each row, which a placed table always specifies.
        var n = table.Definition.Leaderless!.N!.Value;
        // A member whose disk the leader has found full keeps its partitions in the plan, but gets no more.
        var members = nodes
            .Select(node => settings.CandidateOf(node) with { AcceptsPartitions = !settings.Of(node).IsFull })
            .ToList();
        var planner = new Planner(members, n, table.Name);
        var partitions = layout.Partitions;

        // The plan has the owners that each partition should have, starting from those after the running moves.
        var plan = planner.Plan(partitions.Select(partition => partition.IsMoving ? partition.Next : partition.Owners));
        var waiting = partitions.Where((partition, number) => WaitsForMove(partition, plan[number])).Count();
        var shares = members
            .OrderBy(member => member.Disk.Node, StringComparer.Ordinal)
            .Select(member => new MemberShare(
                member,
                Partitions: partitions.Count(partition => partition.Owners.Contains(member.Disk)),
                Incoming: partitions.Count(partition => partition.Fetchers.Contains(member.Disk))
            ));

        // After a recovery, moves wait until an operator resumes them, so that the other members can rejoin first.
        var awaitsResume = settings.AwaitsResume(layout, epoch);
        List<string> warnings =
        [
            .. PlacementWarnings.OfTable(table, layout, members, awaitsResume),
            .. PlacementWarnings.OfMembers(n, planner, members, waiting),
            .. nodes.Where(node => settings.Of(node).IsFull).Select(PlacementWarnings.OfFullDisk),
            .. PlacementWarnings.OfZones(planner, plan, members),
        ];
        var isPaused = settings.IsPaused || awaitsResume;
        return new PlacementReport(table, layout, [.. shares], waiting, isPaused, warnings)
        {
            Degraded = partitions.Count(HasLostOwner),
        };

        bool HasLostOwner(PartitionLayout partition) =>
            PartitionMover.SurvivingDisks(partition.Owners, members).Count < partition.Owners.Length;
    }

    /// <summary>
    /// A partition waits for a move if the plan has other owners for it. It also waits if an owner has a placeholder as
    /// its disk id, because that member had never reported a disk. Only a move can give it its real id.
    /// </summary>
    private static bool WaitsForMove(PartitionLayout layout, ImmutableArray<Disk> planned) =>
        !layout.IsMoving
        && (!planned.ToHashSet().SetEquals(layout.Owners) || layout.Owners.Any(disk => disk.Id == Disk.UnknownId));
}
