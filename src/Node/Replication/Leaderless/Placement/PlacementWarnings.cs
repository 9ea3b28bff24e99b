using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>Finds the warnings of a <see cref="PlacementReport"/>.</summary>
internal static class PlacementWarnings
{
    // A member may own 20% more than its fair share, plus two partitions, so that rounding in a small table does not
    // warn.
    private const double ToleratedFactor = 1.2;
    private const int ToleratedPartitions = 2;

    /// <summary>Warns if a table waits for an operator: after a restore, a recovery, or the loss of disks.</summary>
    public static IEnumerable<string> OfTable(
        Table table,
        TableLayout layout,
        List<Candidate> members,
        bool awaitsResume
    )
    {
        if (layout.IsLoading)
        {
            yield return "the restore left its rows out, so it rejects requests: run 'raftctl backup load FILE'";
        }

        if (awaitsResume)
        {
            yield return "moves wait since the recovery: let the other nodes join with their folder 'leaderless', "
                + "and then run 'raftctl placement resume'";
        }

        // With fewer than MinOverlap owners left, a write that a majority acknowledged may be on none of them.
        var lost = layout.Partitions.Count(one =>
            PartitionMover.ExistingDisks(one.Owners, members).Count < one.MinOverlap
        );
        if (lost > 0)
        {
            yield return $"{lost} partitions have lost most of their owners: bring those disks back, or continue "
                + $"with what is left by 'raftctl table compare {table.Name} --accept-loss'";
        }
    }

    /// <summary>
    /// Warns if there are too few members for <paramref name="n"/> replicas, or if partitions are
    /// <paramref name="waiting"/> for a move while a member has never responded.
    /// </summary>
    public static IEnumerable<string> OfMembers(int n, Planner planner, List<Candidate> members, int waiting)
    {
        // The planner gives a row fewer than n replicas if fewer members have a weight.
        if (planner.Replicas < n)
        {
            yield return $"n is {n}, and only {planner.Replicas} members have a weight, "
                + "so a row has that many replicas";
        }

        // The disk id 0 means that the member has never responded. If there is no such member, the name is null.
        var silentNode = members.Find(member => member is { Disk.Id: 0, Weight: > 0 }).Disk.Node;
        if (waiting > 0 && silentNode is not null)
        {
            yield return $"{silentNode} has not responded to the leader yet, so its share waits";
        }
    }

    /// <summary>The warning for a member on whose disk no further partition fits.</summary>
    public static string OfFullDisk(string node) =>
        $"the disk of {node} is too small for its share, so it gets no more partitions: lower its weight, "
        + "or give it more space and run 'raftctl placement resume'";

    /// <summary>
    /// Warns if one zone (members that may fail together) has half of a row's replicas or more, or if spreading over
    /// zones gives a member much more than its share.
    /// </summary>
    public static IEnumerable<string> OfZones(Planner planner, ImmutableArray<Disk>[] plan, List<Candidate> members)
    {
        var zones = members.Where(member => member.Weight > 0).DistinctBy(member => member.Zone).Count();
        if (planner.MaxInZone > 1 && 2 * planner.MaxInZone >= planner.Replicas)
        {
            var among = zones == 1 ? "one zone" : $"{zones} zones";
            yield return $"one zone has {planner.MaxInZone} of a row's {planner.Replicas} replicas, since the members "
                + $"are in {among}: majorities fail when that zone does";
        }

        // If each member has a zone of its own, zones don't constrain the plan.
        if (zones >= members.Count(member => member.Weight > 0))
        {
            yield break;
        }

        var weights = members.Sum(member => member.Weight);
        foreach (var member in members.Where(member => member.Weight > 0))
        {
            var owned = plan.Count(owners => owners.Contains(member.Disk));
            var fairShare = (double)plan.Length * planner.Replicas * member.Weight / weights;
            if (owned > (ToleratedFactor * fairShare) + ToleratedPartitions)
            {
                yield return $"the zones can't be balanced: {member.Disk.Node} holds {owned} partitions where "
                    + $"its weight calls for {Math.Round(fairShare)}, "
                    + $"since its zone {member.Zone} has too little weight";
            }
        }
    }
}
