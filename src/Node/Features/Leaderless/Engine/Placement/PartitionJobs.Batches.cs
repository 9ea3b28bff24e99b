using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class runs background jobs on partitions, and this part fills small ones in batches. To fill a partition that is
/// moving to this node means to fetch its rows from the current owners (its sources), by comparing it with each of
/// them. One by one, that costs several requests and a sync for each partition, even an empty one. So the fills of a
/// table that arrive together form a batch, which:
/// <list type="number">
/// <item>waits for one of the <c>_permits</c> that limit the concurrent jobs, and meanwhile accepts more fills;</item>
/// <item>stores the table's layout (the owners of its partitions) on this node's disk;</item>
/// <item>compares many partitions with a source in each request, one source after the other.</item>
/// </list>
/// For example, the partitions 1, 2 and 3 all come from A and B. All three are compared with A, but with B only 1 and 2
/// finish, because 3 is too large. The batch reports 1 and 2 as <c>Filled</c>, and the job of 3 then runs alone.
/// </content>
internal sealed partial class PartitionJobs
{
    /// <summary>Partitions that take more pages are faster as separate jobs, which run concurrently.</summary>
    private const int MaxPagesPerSource = 8;

    /// <summary>For each table, the batch that still waits for a permit, and so accepts more fills.</summary>
    private readonly Dictionary<long, FillBatch> _openBatches = [];

    /// <summary>Adds a fill to its table's open batch, or starts one. Called under the lock.</summary>
    private FillBatch AddToBatch(JobRequest fill)
    {
        var table = StorageKeys.TableOf(fill.Partition);

        // A batch that has ended is still listed if it never got its permit, because the node is stopping.
        if (!_openBatches.TryGetValue(table, out var batch) || batch.Work.IsCompleted)
        {
            _openBatches[table] = batch = new FillBatch();
            batch.Work = BackgroundTasks.QueueJobAsync("partition transfer", () => RunBatchAsync(table, batch));
        }

        batch.Fills.Add(fill);
        return batch;
    }

    /// <summary>Waits for a permit, closes the batch to further fills, and runs it.</summary>
    private async Task RunBatchAsync(long table, FillBatch batch)
    {
        try
        {
            await _permits.WaitAsync(_stopping.Token);
            try
            {
                lock (_gate)
                {
                    _openBatches.Remove(table);
                }

                await FillSmallAsync(table, batch);
            }
            finally
            {
                _permits.Release();
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            // The node is stopping.
        }
    }

    /// <summary>Compares a batch's partitions with their sources, and records those that finish with all.</summary>
    private async Task FillSmallAsync(long table, FillBatch batch)
    {
        await services.Layouts.PersistAsync(table);

        // Leave out the moves that have ended meanwhile. A comparison of several partitions needs them in ascending
        // order, and each only once.
        var moves = batch
            .Fills.Select(fill => new Move(fill, services.ReplicasOf(fill.Partition)))
            .Where(move => IsStillMovingHere(move.ReplicaSet, move.Fill.Ticket))
            .OrderBy(move => move.Fill.Partition)
            .DistinctBy(move => move.Fill.Partition)
            .ToList();

        // A move drops out of the list as soon as it is unfinished with one source. Those that remain are filled.
        var sources = moves.SelectMany(move => move.Sources).Distinct().ToList();
        foreach (var source in sources)
        {
            var fromSource = moves.FindAll(move => move.Sources.Contains(source));
            if (fromSource.Count == 0)
            {
                // All of its moves have dropped out already.
                continue;
            }

            var finishedCount = await CompareSmallAsync(table, source, fromSource);
            var unfinished = fromSource.Skip(finishedCount).Select(move => move.Fill.Partition).ToHashSet();
            moves.RemoveAll(move => unfinished.Contains(move.Fill.Partition));
        }

        batch.Filled.UnionWith(moves.Select(move => (move.Fill.Partition, move.Fill.Ticket)));
    }

    /// <summary>
    /// Fences a source, and then compares the moves' partitions with it, in the order of the list. The fence makes the
    /// source store the layout with the moves, and finish its pending writes. So the comparison finds all earlier
    /// writes, and later writers learn from the source that they must write to the new owners too.
    /// </summary>
    /// <returns>How many moves, from the start of the list, are finished with this source.</returns>
    private async Task<int> CompareSmallAsync(long table, Disk source, List<Move> moves)
    {
        var stop = _stopping.Token;
        var fence = services.Layouts.FenceRequest(table);
        var responses = await services.Peers.RequestAllAsync(source.Node, [fence], stop);
        if (responses is not [var fenced] || fenced.Disk != source.Id)
        {
            // The source does not respond, or has lost the disk that the layout names.
            return 0;
        }

        // RunSmallAsync compares one page (as many rows as fit into a request), and returns how many partitions from
        // the start of the list that has finished. The versions let it notice a change of the owners, and stop.
        var remaining = moves.ConvertAll(move => (move.Fill.Partition, move.ReplicaSet.Version));

        // These pages follow each other, so with a long round trip, a second one is slower than separate jobs.
        var maxPages = services.Peers.WindowTo(source.Node).IsLinkLong ? 1 : MaxPagesPerSource;
        for (var pages = 0; pages < maxPages && remaining.Count > 0; pages++)
        {
            var comparison = new ReplicaComparison(services, source.Node, services.MoveRateLimit) { Disk = source.Id };
            var (count, _) = await comparison.RunSmallAsync(remaining, stop);
            if (count == 0)
            {
                // The next partition is too large for one page, or the comparison had to stop.
                break;
            }

            remaining.RemoveRange(0, count);
        }

        return moves.Count - remaining.Count;
    }

    /// <summary>A partition that is moving to this node.</summary>
    /// <param name="Fill">
    /// The leader's request. Its <c>Ticket</c> identifies the move, and its <c>SourceMask</c> has a bit for each
    /// source, at that owner's index in the replica set.
    /// </param>
    private sealed record Move(JobRequest Fill, ReplicaSet ReplicaSet)
    {
        /// <summary>The other disks that it must be compared with.</summary>
        public Disk[] Sources { get; } =
        [
            .. Enumerable
                .Range(0, ReplicaSet.Nodes.Length)
                .Where(at => (Fill.SourceMask & (1ul << at)) != 0 && at != ReplicaSet.LocalIndex)
                .Select(at => new Disk(ReplicaSet.Nodes[at], ReplicaSet.Disks[at])),
        ];
    }

    /// <summary>The fills of one table that run together, and the task that runs them.</summary>
    private sealed class FillBatch
    {
        public List<JobRequest> Fills { get; } = [];

        public Task Work { get; set; } = Task.CompletedTask;

        /// <summary>The fills that have succeeded. It is read only after <see cref="Work"/> has ended.</summary>
        public HashSet<(long Partition, long Ticket)> Filled { get; } = [];
    }
}
