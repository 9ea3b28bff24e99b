using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class moves partitions between the members' disks, on the leader. This part has the steps after a move's start.
/// A moving partition's layout names the disks that own it now (<c>Owners</c>) and after the move (<c>Next</c>). Each
/// new owner is asked to fill the partition, that is, to fetch its rows from the current owners
/// (<see cref="PartitionJobs"/>). Only then is the move completed, or acknowledged writes could be lost with the former
/// owners. A move that can't finish is cancelled, because requests need a quorum of both sets of owners while it lasts.
/// <c>diskMonitor</c> is the <see cref="DiskMonitor"/>, which polls the members for their disk ids and free space.
/// </content>
internal sealed partial class PartitionMover
{
    /// <summary>
    /// Completes the moves whose new owners have all rows, and cancels those that can't finish. The caller commits the
    /// result, and calls this again while moves remain.
    /// </summary>
    /// <param name="layouts">The layout of each partition, by its number. It is changed in place.</param>
    /// <param name="version">The version of the table's next layout.</param>
    /// <returns>How many moves have ended.</returns>
    private async Task<int> FinishMovesAsync(
        Table table,
        PartitionLayout[] layouts,
        MemberStates members,
        long version,
        CancellationToken stop
    )
    {
        // The lists below hold the numbers of partitions.
        var moving = Enumerable.Range(0, layouts.Length).Where(number => layouts[number].IsMoving).ToList();
        var cancelled = moving.FindAll(number => CannotFinish(layouts[number], members));
        LimitMovesToLowDisks(cancelled.Select(number => layouts[number]), members);

        var running = moving.Except(cancelled).ToList();
        var filled = await PollFillsAsync(table, running, layouts, members, stop);

        // A cancelled move keeps the current owners, and a completed one switches to the next.
        cancelled.ForEach(number => layouts[number] = new PartitionLayout(version, layouts[number].Owners, Next: []));
        filled.ForEach(number => layouts[number] = new PartitionLayout(version, layouts[number].Next, Next: []));
        return cancelled.Count + filled.Count;
    }

    /// <summary>
    /// Starts or polls the fills of some moving partitions, and returns the numbers of those that all their fetchers
    /// now have. A partition's fetchers are its new owners, or all next owners if the move lowers their number.
    /// </summary>
    private async Task<List<int>> PollFillsAsync(
        Table table,
        List<int> numbers,
        PartitionLayout[] layouts,
        MemberStates members,
        CancellationToken stop
    )
    {
        // Each fetcher gets one batch of requests for all its partitions.
        var numbersByFetcher = numbers
            .SelectMany(number => layouts[number].Fetchers.Select(disk => (Disk: disk, Number: number)))
            .GroupBy(fill => fill.Disk, fill => fill.Number);
        var polls = numbersByFetcher.Select(fills => FillAsync(table, fills.Key, [.. fills], layouts, members, stop));
        var unfilledByFetcher = await Task.WhenAll(polls);
        return [.. numbers.Except(unfilledByFetcher.SelectMany(unfilled => unfilled))];
    }

    /// <summary>
    /// If moves were cancelled because their new owner is low on space, that disk gets fewer moves at a time from now
    /// on.
    /// </summary>
    private void LimitMovesToLowDisks(IEnumerable<PartitionLayout> cancelled, MemberStates members)
    {
        var overflowing = cancelled.SelectMany(NewOwnersOf).Where(disk => members.Of(disk).IsLow);
        foreach (var (disk, moves) in overflowing.CountBy(disk => disk))
        {
            diskMonitor.MoveLimits.ReportOverflow(disk, moves);
        }
    }

    /// <summary>Asks a disk to fetch some partitions, or to report on those that it is already fetching.</summary>
    /// <returns>The numbers of those that it does not have yet.</returns>
    private async Task<List<int>> FillAsync(
        Table table,
        Disk disk,
        List<int> numbers,
        PartitionLayout[] layouts,
        MemberStates members,
        CancellationToken stop
    )
    {
        if (!members.Of(disk).IsResponding)
        {
            // Don't hold up the other moves by waiting for it. If this lasts, it counts as silent (MemberStates), and
            // CannotFinish cancels its moves.
            return numbers;
        }

        // The ticket identifies the move, so a repeated request polls the running fill instead of starting another.
        var requests = numbers.Select(number =>
            PartitionJobs.Request(
                ReplicaRequestKind.Fill,
                StorageKeys.Partition(table.Created, number),
                ticket: layouts[number].Version,
                SourcesOf(layouts[number], members)
            )
        );

        // The disk may not know of these moves yet, so a fence request goes first, which makes it store the layout. So
        // the response for numbers[at] is responses[at + 1]. If any request fails, responses is null.
        var responses = await server.RequestAsync(
            disk.Node,
            requests.Prepend(services.Layouts.FenceRequest(table.Created)),
            stop,
            PeerChannel.CopyReads
        );
        return [.. numbers.Where((_, at) => !IsFilled(responses?[at + 1]))];

        // A response from another disk means that the node has lost the one that the move names. The result is null
        // while the fill is still running.
        bool IsFilled(ReplicaResponse? response) =>
            response is { } reply && reply.Disk == disk.Id && PartitionJobs.ResultOf(reply) is not null;
    }

    private static IEnumerable<Disk> NewOwnersOf(PartitionLayout move) => move.Next.Except(move.Owners);

    /// <summary>Whether a move must be cancelled, or not started.</summary>
    private static bool CannotFinish(PartitionLayout move, MemberStates members)
    {
        // The sources are the current owners whose disks a member still has, even one that is down. Half of the owners
        // must be left: 2 of 3, or 2 of 4. With fewer, a write that a majority acknowledged may be on none of them, and
        // only an operator may accept that loss.
        var sources = SurvivingDisks(move.Owners, members.Candidates);
        if (sources.Count < move.MinSurvivingOwners)
        {
            return true;
        }

        // A next owner has left, has lost its disk, or is to own nothing: its weight (share of the partitions) is 0.
        if (move.Next.Any(disk => !members.Candidates.Exists(member => member.Disk == disk && member.Weight > 0)))
        {
            return true;
        }

        // A new owner has no space for the rows. A fetcher that is an owner already has nearly all of them.
        if (NewOwnersOf(move).Any(disk => members.Of(disk).IsLow))
        {
            return true;
        }

        // A fill needs its fetcher and every source, so one silent member stalls it.
        return sources.Concat(move.Fetchers).Any(disk => members.Of(disk).IsSilent);
    }

    /// <summary>
    /// The current owners that a new owner reads, as a bit mask over their indexes. These are all whose disks still
    /// exist, because a write with <c>w=1</c> may be on only one.
    /// </summary>
    private static ulong SourcesOf(PartitionLayout layout, MemberStates members)
    {
        var sources = SurvivingDisks(layout.Owners, members.Candidates);
#if CHAOS
        sources =
            StateMachine.Mutant.Is(StateMachine.PlacementMutants.FillFromOne) ? sources[..1]
            : StateMachine.Mutant.Is(StateMachine.PlacementMutants.SkipSilentSource)
                ? sources[..layout.MinSurvivingOwners]
            : sources;
#endif
        return sources.Aggregate(0ul, (set, disk) => set | (1ul << layout.Owners.IndexOf(disk)));
    }
}
