using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Fills the small partitions of a table together, with one fence and a few pages for each source, instead of several
/// requests and a sync for each partition. The steps and their order are those of <see cref="FillAsync"/>, which then
/// takes each partition that the batch has not filled.
/// </content>
internal sealed partial class PartitionJobs
{
    /// <summary>Partitions that take more pages are faster as separate jobs, which run concurrently.</summary>
    private const int MaxPagesPerSource = 8;

    /// <summary>For each table, the batch that still waits for a permit, and so accepts more fills.</summary>
    private readonly Dictionary<long, FillBatch> _openBatches = [];

    /// <summary>Adds a fill to its table's open batch, or starts one. Called under the lock.</summary>
    private FillBatch AddToBatch(Fill fill)
    {
        var table = StorageKeys.TableOf(fill.Partition);
        if (!_openBatches.TryGetValue(table, out var batch) || batch.Work.IsCompleted)
        {
            _openBatches[table] = batch = new FillBatch();
            batch.Work = BackgroundTasks.QueueJobAsync("partition transfer", () => RunBatchAsync(table, batch));
        }

        batch.Fills.Add(fill);
        return batch;
    }

    private async Task RunBatchAsync(long table, FillBatch batch)
    {
        try
        {
            await _permits.WaitAsync(_stopping.Token).ConfigureAwait(false);
            try
            {
                lock (_gate)
                {
                    _openBatches.Remove(table);
                }

                await FillSmallAsync(table, batch).ConfigureAwait(false);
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
        await services.Layouts.PersistAsync(table).ConfigureAwait(false);
        var moves = batch
            .Fills.Select(fill => new Move(fill, services.ReplicasOf(fill.Partition)))
            .Where(move => IsStillMovingHere(move.ReplicaSet, move.Fill.Ticket))
            .OrderBy(move => move.Fill.Partition)
            .DistinctBy(move => move.Fill.Partition)
            .ToList();
        foreach (var source in moves.SelectMany(move => move.Sources).Distinct().ToList())
        {
            var withSource = moves.FindAll(move => move.Sources.Contains(source));
            var finished =
                withSource.Count == 0 ? 0 : await CompareSmallAsync(table, source, withSource).ConfigureAwait(false);
            var unfinished = withSource.Skip(finished).Select(move => move.Fill.Partition).ToHashSet();
            moves.RemoveAll(move => unfinished.Contains(move.Fill.Partition));
        }

        batch.Filled.UnionWith(moves.Select(move => (move.Fill.Partition, move.Fill.Ticket)));
    }

    /// <summary>Fences a source, and compares partitions with it. Returns how many of the first are finished.</summary>
    private async Task<int> CompareSmallAsync(long table, Disk source, List<Move> moves)
    {
        var stop = _stopping.Token;
        var fence = services.Layouts.FenceRequest(table);
        var responses = await services.Peers.RequestAllAsync(source.Node, [fence], stop).ConfigureAwait(false);
        if (responses is not [var fenced] || fenced.Disk != source.Id)
        {
            return 0;
        }

        var remaining = moves.ConvertAll(move => (move.Fill.Partition, move.ReplicaSet.Version));
        for (var pages = 0; pages < MaxPagesPerSource && remaining.Count > 0; pages++)
        {
            var comparison = new ReplicaComparison(services, source.Node, services.MoveRateLimit) { Disk = source.Id };
            var (count, _) = await comparison.RunSmallAsync(remaining, stop).ConfigureAwait(false);
            if (count == 0)
            {
                break;
            }

            remaining.RemoveRange(0, count);
        }

        return moves.Count - remaining.Count;
    }

    /// <summary>A requested fill; see <see cref="Request"/>.</summary>
    private sealed record Fill(long Partition, long Ticket, ulong SourceMask);

    /// <summary>A fill, with its partition's owners.</summary>
    private sealed record Move(Fill Fill, ReplicaSet ReplicaSet)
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

    private sealed class FillBatch
    {
        public List<Fill> Fills { get; } = [];

        public Task Work { get; set; } = Task.CompletedTask;

        /// <summary>The fills that have succeeded. It is read only after <see cref="Work"/> has ended.</summary>
        public HashSet<(long Partition, long Ticket)> Filled { get; } = [];
    }
}
