using System.Collections.Concurrent;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The first step of a move: choosing the partitions that get next owners beside their current ones.</content>
internal sealed partial class PartitionMover
{
    /// <summary>
    /// For each table, the input of the last plan that had no move to start. It is not planned again until that
    /// changes.
    /// </summary>
    private readonly ConcurrentDictionary<long, (long Version, long Definition, List<Candidate> Members)> _idlePlans =
    [];

    /// <summary>Whether the last plan for the same layout, definition and members had no move to start.</summary>
    private bool IsIdle(Table table, TableLayout current, List<Candidate> members) =>
        _idlePlans.TryGetValue(table.Created, out var last)
        && (last.Version, last.Definition) == (current.Version, table.Revision)
        && last.Members.SequenceEqual(members);

    /// <summary>
    /// Starts moves toward the plan, first for partitions that lack a replica. It changes <paramref name="layouts"/> in
    /// place, and returns how many moves it has started.
    /// </summary>
    private int StartMoves(
        Table table,
        TableLayout current,
        PartitionLayout[] layouts,
        List<Candidate> members,
        long version
    )
    {
        var planner = new Planner(members, table.Definition.Leaderless!.N!.Value, table.Name);

        // The plan has the desired owners of each partition. It treats the running moves as if they had finished.
        var plan = planner.Plan(layouts.Select(layout => layout.IsMoving ? layout.Next : layout.Owners));

        // For each disk, the number of partitions that it is fetching.
        var pendingMoves = layouts.SelectMany(layout => layout.Fetchers).CountBy(disk => disk).ToDictionary();

        // A partition whose move has ended in this round must be committed like that before it moves again.
        var misplaced = Enumerable
            .Range(0, layouts.Length)
            .Where(at => !current.Partitions[at].IsMoving && !plan[at].ToHashSet().SetEquals(layouts[at].Owners))
            .OrderBy(at => ExistingDisks(layouts[at].Owners, members).Count)
            .ToList();
        var started = 0;
        // A partition waits while the plan has found too few owners for it. Replicas is the number that each should
        // get: the table's n, or less if too few members have a weight.
        foreach (var at in misplaced.Where(at => plan[at].Length == planner.Replicas && planner.Replicas > 0))
        {
            var move = new PartitionLayout(version, layouts[at].Owners, plan[at]);
            if (!CanStart(move, members, pendingMoves))
            {
                continue;
            }

            foreach (var fetcher in move.Fetchers)
            {
                pendingMoves[fetcher] = pendingMoves.GetValueOrDefault(fetcher) + 1;
            }

            layouts[at] = move;
            started++;
#if CHAOS
            layouts[at] = StateMachine.Mutant.Is(StateMachine.PlacementMutants.SwitchWithoutJoint)
                ? new(version, plan[at], [])
                : move;
#endif
        }

        if (misplaced.Count == 0)
        {
            _idlePlans[table.Created] = (current.Version, table.Revision, members);
        }

        return started;
    }

    /// <summary>
    /// Whether a move can finish, all disks that it needs respond, and each disk that must fetch rows is below its
    /// limit of moves.
    /// </summary>
    private bool CanStart(PartitionLayout move, List<Candidate> members, Dictionary<Disk, int> pendingMoves) =>
        !CannotFinish(move, members)
        && ExistingDisks(move.Owners, members).Concat(move.Fetchers).All(disks.IsResponding)
        && move.Fetchers.All(disk => pendingMoves.GetValueOrDefault(disk) < MoveLimitOf(disk, move));

    /// <summary>
    /// How many moves may be pending for a disk. The limit is lowered for a disk that earlier moves have made low. That
    /// does not apply if it already owns the partition, because it then needs no more space.
    /// </summary>
    private int MoveLimitOf(Disk disk, PartitionLayout move) =>
        move.Owners.Contains(disk) ? MoveLimits.Maximum : disks.MoveLimits.Of(disk);
}
