using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Finds what an operator should know about the placement of a table, for a <see cref="PlacementReport"/>. A member's
/// weight is its relative share of the partitions, and one with the weight 0 gets none.
/// </summary>
internal static class PlacementWarnings
{
    // A member may own 20% more than its fair share, plus two partitions, so that rounding in a small table does not
    // warn. With a fair share of 40, the warning starts at 51.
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
            yield return "the table's rows have not been loaded since the restore, so it rejects requests: run "
                + "'raftctl backup load FILE'";
        }

        if (awaitsResume)
        {
            yield return "partition moves have been paused since the recovery: let the other nodes join with their "
                + "directory 'leaderless', and then run 'raftctl placement resume'";
        }

        // SurvivingDisks are the owners whose disks a member still has. MinSurvivingOwners is half of the owners,
        // rounded up: 2 of 3. With fewer left, a write that a majority acknowledged may be on none of them.
        var lost = layout.Partitions.Count(one =>
            PartitionMover.SurvivingDisks(one.Owners, members).Count < one.MinSurvivingOwners
        );
        if (lost > 0)
        {
            var which = lost == 1 ? "1 partition has lost most of its" : $"{lost} partitions have lost most of their";
            yield return $"{which} owners: bring those disks back, or continue with "
                + $"the remaining data by running 'raftctl table compare {table.Name} --accept-loss'";
        }
    }

    /// <summary>
    /// Warns if there are too few members for <paramref name="n"/> replicas, or if partitions are
    /// <paramref name="waiting"/> for a move while a member has never responded.
    /// </summary>
    public static IEnumerable<string> OfMembers(int n, Planner planner, List<Candidate> members, int waiting)
    {
        // planner.Replicas is n, or the number of members with a weight above 0 if that is less.
        if (planner.Replicas < n)
        {
            yield return $"n is {n}, and only {Plural.Of(planner.Replicas, "member has", "members have")} a weight "
                + "above 0, so each row has only that many replicas";
        }

        // Find a member that has never reported its disk. If there is none, Find returns a default struct, whose name
        // is null.
        var silentNode = members.Find(member => member is { Disk.Id: Disk.UnknownId, Weight: > 0 }).Disk.Node;
        if (waiting > 0 && silentNode is not null)
        {
            yield return $"{silentNode} has not responded to the leader yet, so no partitions are assigned to it yet";
        }
    }

    public static string OfFullDisk(string node) =>
        $"the disk of {node} is too small for its share, so it gets no more partitions: lower its weight, "
        + "or give it more space and run 'raftctl placement resume'";

    /// <summary>
    /// Warns if one zone (members that may fail together) has half of a row's replicas or more, or if spreading over
    /// zones gives a member much more than its share. <paramref name="plan"/> has the planned owners of each partition.
    /// </summary>
    public static IEnumerable<string> OfZones(Planner planner, ImmutableArray<Disk>[] plan, List<Candidate> members)
    {
        var zones = members.Where(member => member.Weight > 0).DistinctBy(member => member.Zone).Count();
        // MaxInZone is the most replicas of one row that the plan puts into one zone. With 2 of 3, or 2 of 4, the rest
        // is no majority. With 1, the replicas are already spread as far as possible, so there is nothing to advise.
        var hasHalfInOneZone = 2 * planner.MaxInZone >= planner.Replicas;
        if (planner.MaxInZone > 1 && hasHalfInOneZone)
        {
            var among = zones == 1 ? "one zone" : $"{zones} zones";
            yield return $"one zone has {planner.MaxInZone} of a row's {planner.Replicas} replicas, since the members "
                + $"are in {among}: requests that need a majority will fail if that zone fails";
        }

        // If each member has a zone of its own, zones don't constrain the plan.
        if (zones >= members.Count(member => member.Weight > 0))
        {
            yield break;
        }

        // Spreading over zones takes priority over weights. For example, take 60 partitions with 3 replicas, and five
        // equal members in zones of 2, 2 and 1. The fair share is 180 / 5 = 36, but the lone member owns all 60.
        var totalReplicas = (double)plan.Length * planner.Replicas;
        var totalWeight = members.Sum(member => member.Weight);
        foreach (var member in members.Where(member => member.Weight > 0))
        {
            var owned = plan.Count(owners => owners.Contains(member.Disk));
            var fairShare = totalReplicas * member.Weight / totalWeight;
            if (owned > (ToleratedFactor * fairShare) + ToleratedPartitions)
            {
                yield return $"the zones can't be balanced: {member.Disk.Node} holds {owned} partitions where "
                    + $"its weight calls for {Math.Round(fairShare)}, "
                    + $"since its zone {member.Zone} has too little weight";
            }
        }
    }
}
