using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>A member's share of a placed table.</summary>
/// <param name="Member">Its disk, zone and weight.</param>
/// <param name="Partitions">How many partitions it owns.</param>
/// <param name="Incoming">How many it is fetching.</param>
internal sealed record MemberShare(Candidate Member, int Partitions, int Incoming);

/// <summary>
/// The placement of one table for operators: which members own how many partitions, what is moving, and what is wrong.
/// </summary>
/// <param name="Table">The table.</param>
/// <param name="Layout">Its layout.</param>
/// <param name="Members">The members' shares.</param>
/// <param name="Waiting">How many partitions should move and have not started to.</param>
/// <param name="IsPaused">Whether new moves are paused.</param>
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
    /// <summary>How many partitions are moving.</summary>
    public int Moving => Layout.Partitions.Count(layout => layout.IsMoving);

    /// <summary>How many partitions have an owner whose disk no member has.</summary>
    public int Degraded { get; init; }

    /// <summary>The members that block moves or a removal.</summary>
    public IReadOnlyList<string> WaitsFor { get; init; } = [];

    /// <summary>Whether nothing is moving, and nothing is left to move.</summary>
    public bool IsSettled => Moving + Waiting == 0;

    /// <summary>
    /// How many partitions have no majority among the reachable members. A moving one needs a majority of both sets.
    /// </summary>
    public int CountUnavailable(IReadOnlySet<string> reachable)
    {
        return Layout.Partitions.Count(one => LacksMajority(one.Owners) || (one.IsMoving && LacksMajority(one.Next)));

        bool LacksMajority(ImmutableArray<Disk> owners) =>
            2 * owners.Count(disk => reachable.Contains(disk.Node)) <= owners.Length;
    }

    /// <summary>Builds a report from the log's state alone.</summary>
    public static PlacementReport Of(
        Table table,
        TableLayout layout,
        PlacementSettings settings,
        ImmutableArray<string> nodes,
        int epoch
    )
    {
        var n = table.Definition.Leaderless!.N!.Value;
        var members = nodes
            .Select(node => settings.CandidateOf(node) with { AcceptsPartitions = !settings.Of(node).IsFull })
            .ToList();
        var planner = new Planner(members, n, table.Name);
        var all = layout.Partitions;
        var plan = planner.Plan(all.Select(one => one.IsMoving ? one.Next : one.Owners));
        // A partition waits for a move if the plan has other owners for it, or one of its owners has never reported a
        // disk.
        var waiting = all.Where(
                (one, at) =>
                    !one.IsMoving
                    && (!plan[at].ToHashSet().SetEquals(one.Owners) || one.Owners.Any(disk => disk.Id == 0))
            )
            .Count();
        var shares = members
            .OrderBy(member => member.Disk.Node, StringComparer.Ordinal)
            .Select(member => new MemberShare(
                member,
                all.Count(one => one.Owners.Contains(member.Disk)),
                all.Count(one => one.Fetchers.Contains(member.Disk))
            ));
        var awaitsResume = settings.AwaitsResume(layout, epoch);
        var warnings = new List<string>();
        if (layout.IsLoading)
        {
            warnings.Add("the restore left its rows out, so it rejects requests: run 'raftctl backup load FILE'");
        }

        if (awaitsResume)
        {
            warnings.Add(
                "moves wait since the recovery: let the other nodes join with their folder 'leaderless', "
                    + "and then run 'raftctl placement resume'"
            );
        }

        var lost = all.Count(one => PartitionMover.ExistingDisks(one.Owners, members).Count < one.MinOverlap);
        if (lost > 0)
        {
            warnings.Add(
                $"{lost} partitions have lost most of their owners: bring those disks back, or continue with what "
                    + $"is left by 'raftctl table compare {table.Name} --accept-loss'"
            );
        }

        if (planner.Replicas < n)
        {
            warnings.Add(
                $"n is {n}, and only {planner.Replicas} members have a weight, so a row has that many replicas"
            );
        }

        // The disk id 0 means that the member has never responded.
        var silentNode = members.Find(member => member is { Disk.Id: 0, Weight: > 0 }).Disk.Node;
        if (waiting > 0 && silentNode is not null)
        {
            warnings.Add($"{silentNode} has not responded to the leader yet, so its share waits");
        }

        warnings.AddRange(
            nodes
                .Where(node => settings.Of(node).IsFull)
                .Select(node =>
                    $"the disk of {node} is too small for its share, so it gets no more partitions: lower its weight, "
                    + "or give it more space and run 'raftctl placement resume'"
                )
        );
        warnings.AddRange(WarnOfZones(planner, plan, members));
        return new PlacementReport(table, layout, [.. shares], waiting, settings.IsPaused || awaitsResume, warnings)
        {
            Degraded = all.Count(one => PartitionMover.ExistingDisks(one.Owners, members).Count < one.Owners.Length),
        };
    }

    /// <summary>
    /// Warns if one zone has half of a row's replicas or more, or if spreading over zones gives a member much more than
    /// its share.
    /// </summary>
    private static IEnumerable<string> WarnOfZones(
        Planner planner,
        ImmutableArray<Disk>[] plan,
        List<Candidate> members
    )
    {
        var zones = members.Where(member => member.Weight > 0).DistinctBy(member => member.Zone).Count();
        if (planner.MaxInZone > 1 && 2 * planner.MaxInZone >= planner.Replicas)
        {
            var among = zones == 1 ? "one zone" : $"{zones} zones";
            yield return $"one zone has {planner.MaxInZone} of a row's {planner.Replicas} replicas, since the members "
                + $"are in {among}: majorities fail when that zone does";
        }

        var weights = members.Sum(member => member.Weight);
        // If each member has a zone of its own, zones don't constrain the plan.
        foreach (
            var member in members.Where(member => member.Weight > 0 && zones < members.Count(one => one.Weight > 0))
        )
        {
            var owned = plan.Count(owners => owners.Contains(member.Disk));
            var fairShare = (double)plan.Length * planner.Replicas * member.Weight / weights;
            // Tolerate 20% more than the fair share, plus two partitions, so that rounding in a small table does not
            // warn.
            if (owned > (1.2 * fairShare) + 2)
            {
                yield return $"the zones can't be balanced: {member.Disk.Node} holds {owned} partitions where "
                    + $"its weight calls for {Math.Round(fairShare)}, "
                    + $"since its zone {member.Zone} has too little weight";
            }
        }
    }
}
