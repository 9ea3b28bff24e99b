using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// The second and third step of a move. Each new owner is asked to fill the partition, that is, to fetch its rows from
/// the current owners (<see cref="PartitionJobs"/>). The move is then completed, or cancelled if it can't finish.
/// </content>
internal sealed partial class PartitionMover
{
    /// <summary>A move is cancelled when one of its members is silent for this long.</summary>
    private static readonly TimeSpan _silenceTimeout = TimeSpan.FromSeconds(8);

    /// <summary>
    /// Completes the moves whose new owners have all rows, and cancels those that can't finish. It changes
    /// <paramref name="layouts"/> in place, and returns how many moves have ended. <paramref name="version"/> is that
    /// of the table's next layout.
    /// </summary>
    private async Task<int> FinishMovesAsync(
        Table table,
        PartitionLayout[] layouts,
        List<Candidate> members,
        long version,
        CancellationToken stop
    )
    {
        var moving = Enumerable.Range(0, layouts.Length).Where(at => layouts[at].IsMoving).ToList();
        var cancelled = moving.FindAll(at => CannotFinish(layouts[at], members));
        LimitMovesToLowDisks(cancelled.Select(at => layouts[at]));

        // Ask each disk that needs a partition's rows (usually a new owner) to fetch them, and learn which partitions
        // it has finished.
        var fills = moving
            .Except(cancelled)
            .SelectMany(at => layouts[at].Fetchers.Select(disk => (Disk: disk, At: at)));
        var unfilled = await Task.WhenAll(
                fills
                    .GroupBy(fill => fill.Disk, fill => fill.At)
                    .Select(fill => FillAsync(table, fill.Key, [.. fill], layouts, members, stop))
            )
            .ConfigureAwait(false);
        var filled = moving.Except(cancelled).Except(unfilled.SelectMany(numbers => numbers)).ToList();

        // A cancelled move keeps the current owners, and a completed one switches to the next.
        cancelled.ForEach(at => layouts[at] = new PartitionLayout(version, layouts[at].Owners, Next: []));
        filled.ForEach(at => layouts[at] = new PartitionLayout(version, layouts[at].Next, Next: []));
        return cancelled.Count + filled.Count;
    }

    /// <summary>
    /// If moves were cancelled because their new owner is low on space, that disk gets fewer moves at a time from now
    /// on.
    /// </summary>
    private void LimitMovesToLowDisks(IEnumerable<PartitionLayout> cancelled)
    {
        var overflowing = cancelled.SelectMany(move => move.Next.Except(move.Owners)).Where(IsLow);
        foreach (var (disk, moves) in overflowing.CountBy(disk => disk))
        {
            disks.MoveLimits.ReportOverflow(disk, moves);
        }
    }

    /// <summary>Asks a disk to fetch some partitions, or to report on those that it is already fetching.</summary>
    /// <returns>The numbers of those that it does not have yet.</returns>
    private async Task<List<int>> FillAsync(
        Table table,
        Disk disk,
        List<int> numbers,
        PartitionLayout[] layouts,
        List<Candidate> members,
        CancellationToken stop
    )
    {
        if (!disks.IsResponding(disk))
        {
            return numbers;
        }

        var requests = numbers.Select(at =>
            PartitionJobs.Request(
                ReplicaRequestKind.Fill,
                StorageKeys.Partition(table.Created, at),
                layouts[at].Version,
                SourcesOf(layouts[at], members)
            )
        );
        // The fence request goes first. It gives the disk the layout with these moves. So the response for the
        // partition numbers[at] is responses[at + 1].
        var responses = await server
            .RequestAsync(
                disk.Node,
                requests.Prepend(services.Layouts.FenceRequest(table.Created)),
                stop,
                PeerChannel.CopyReads
            )
            .ConfigureAwait(false);
        return [.. numbers.Where((_, at) => !IsFilled(responses?[at + 1]))];

        // A response from another disk means that the node has lost the one that the move names. The result is null
        // while the fill is still running.
        bool IsFilled(ReplicaResponse? response) =>
            response is { } reply && reply.Disk == disk.Id && PartitionJobs.ResultOf(reply) is not null;
    }

    private bool IsLow(Disk disk) => disks.Of(disk.Node)?.IsLow == true;

    /// <summary>Whether a move must be cancelled, or not started.</summary>
    private bool CannotFinish(PartitionLayout move, List<Candidate> members)
    {
        // MinOverlap owners overlap every majority. With fewer left, an acknowledged write may be on none of them. Only
        // an operator may accept that.
        var sources = ExistingDisks(move.Owners, members);
        if (sources.Count < move.MinOverlap)
        {
            return true;
        }

        // A next owner has left, has lost its disk, or is to own nothing any more.
        if (move.Next.Any(disk => !members.Exists(member => member.Disk == disk && member.Weight > 0)))
        {
            return true;
        }

        // A new owner has no space for the rows.
        if (move.Next.Except(move.Owners).Any(IsLow))
        {
            return true;
        }

        return sources.Concat(move.Fetchers).Any(disk => disks.SilenceOf(disk.Node) > _silenceTimeout);
    }

    /// <summary>
    /// The bit mask of the owners that a new owner reads: all that remain, because a write with <c>w=1</c> may be on
    /// only one.
    /// </summary>
    private static ulong SourcesOf(PartitionLayout layout, List<Candidate> members)
    {
        var sources = ExistingDisks(layout.Owners, members);
#if CHAOS
        sources =
            StateMachine.Mutant.Is(StateMachine.PlacementMutants.FillFromOne) ? sources[..1]
            : StateMachine.Mutant.Is(StateMachine.PlacementMutants.SkipSilentSource) ? sources[..layout.MinOverlap]
            : sources;
#endif
        return sources.Aggregate(0ul, (set, disk) => set | (1ul << layout.Owners.IndexOf(disk)));
    }
}
