using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Runs long jobs on a partition at another node's request: a fill, which fetches its rows for a move, or a repair,
/// which compares its replicas now. The other node polls by repeating its request, and gets the result once there is
/// one.
/// </summary>
internal sealed class PartitionJobs(LeaderlessServices services) : IAsyncDisposable
{
    private const int MaxConcurrentJobs = 4;
    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(500);

    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _permits = new(MaxConcurrentJobs);
    private readonly Lock _gate = new();
    private readonly Dictionary<(ReplicaRequestKind Kind, long Partition), Job> _jobs = [];
    private readonly List<Task> _running = [];

    /// <summary>Builds the request for a job.</summary>
    /// <param name="kind"><see cref="ReplicaRequestKind.Fill"/> or <see cref="ReplicaRequestKind.Repair"/>.</param>
    /// <param name="partition">The partition.</param>
    /// <param name="ticket">
    /// Distinguishes the job from earlier ones. For a fill, it is the version of the table's layout (the list of its
    /// partitions' owners) in which the move started.
    /// </param>
    /// <param name="sources">The owners to compare with, as a bit mask over their indexes in the replica set.</param>
    public static ReplicaRequest Request(ReplicaRequestKind kind, long partition, long ticket, ulong sources) =>
        new(kind, StorageKeys.Of(partition, []), (ulong)ticket, BitConverter.GetBytes(sources));

    /// <summary>
    /// Reads a response: <c>rows:i64, fetched:i64, sent:i64, one way:u8</c>; null while the job is running. One way
    /// means that another replica rejected the rows that it was sent, as it does on a low disk.
    /// </summary>
    public static ComparisonResult? ResultOf(ReplicaResponse response)
    {
        var bytes = response.Record.Span;
        return bytes.IsEmpty
            ? null
            : new ComparisonResult(
                BitConverter.ToInt64(bytes),
                BitConverter.ToInt64(bytes[sizeof(long)..]),
                BitConverter.ToInt64(bytes[(2 * sizeof(long))..]),
                IsFinished: true,
                Completeness.Complete
            )
            {
                IsOneWay = bytes[3 * sizeof(long)] == 1,
            };
    }

    /// <summary>Starts a job unless it is running, and returns its result if it has one.</summary>
    public ReplicaResponse Respond(in ReplicaRequest request)
    {
        var kind = request.Kind;
        var partition = StorageKeys.PartitionOf(request.StorageKey);
        var ticket = (long)request.Argument;
        var sources = BitConverter.ToUInt64(request.Record.Span);
        lock (_gate)
        {
            var job = _jobs.GetValueOrDefault((kind, partition));
            if (job?.Ticket == ticket && job is { Work.IsCompleted: true, Result: { } done })
            {
                return ResponseOf(done);
            }

            // Start a job for a new ticket. A completed job with this ticket has no result, so it has failed: retry it.
            var isDue =
                job?.Ticket != ticket
                || (job.Work.IsCompleted && services.Time.GetElapsedTime(job.StartedAt) > _retryDelay);
            if (isDue && !_stopping.IsCancellationRequested)
            {
                Start(kind, partition, ticket, sources);
            }

            // An empty response means that the job is not finished.
            return ReplicaResponse.WithRecord(default);
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        Task running;
        lock (_gate)
        {
            running = Task.WhenAll(_running);
        }

        await running;
        _permits.Dispose();
        _stopping.Dispose();
    }

    /// <summary>Encodes what <see cref="ResultOf"/> reads.</summary>
    private static ReplicaResponse ResponseOf(ComparisonResult result) =>
        ReplicaResponse.WithRecord(
            (byte[])
                [
                    .. BitConverter.GetBytes(result.Rows),
                    .. BitConverter.GetBytes(result.Fetched),
                    .. BitConverter.GetBytes(result.Sent),
                    result.IsOneWay ? (byte)1 : (byte)0,
                ]
        );

    /// <summary>Starts a job, which replaces the partition's last one of that kind. Called under the lock.</summary>
    private void Start(ReplicaRequestKind kind, long partition, long ticket, ulong sources)
    {
        var job = new Job(ticket, services.Time.GetTimestamp());
        _jobs[(kind, partition)] = job;
        job.Work = BackgroundTasks.QueueJobAsync(
            "partition transfer",
            async () => job.Result = await RunAsync(kind, partition, ticket, sources).ConfigureAwait(false)
        );
        _running.RemoveAll(task => task.IsCompleted);
        _running.Add(job.Work);
    }

    /// <summary>Runs a job once it has a permit; null if the job has failed, or the node is stopping.</summary>
    private async Task<ComparisonResult?> RunAsync(ReplicaRequestKind kind, long partition, long ticket, ulong sources)
    {
        try
        {
            await _permits.WaitAsync(_stopping.Token).ConfigureAwait(false);
            try
            {
                return kind == ReplicaRequestKind.Fill
                    ? await FillAsync(partition, ticket, sources).ConfigureAwait(false)
                    : await RepairAsync(partition, sources).ConfigureAwait(false);
            }
            finally
            {
                _permits.Release();
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Fetches a partition's rows for a move; null if that fails, or the move has ended. Before a source (a current
    /// owner) is read, it is fenced: it stores the layout with the move, and finishes its pending writes. So no write
    /// is missed. One that the source acknowledged before the fence is among the fetched rows. For a later one, the
    /// source's response reports the move to the node that coordinates the write, which repeats the write with the new
    /// owners.
    /// </summary>
    private async Task<ComparisonResult?> FillAsync(long partition, long layoutVersion, ulong sources)
    {
        // This node stores the layout with the move too, before it fetches any row.
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition)).ConfigureAwait(false);
        var replicaSet = services.ReplicasOf(partition);

        // The layout must still be the one that started the move, and name this node (whose index is otherwise -1).
        var isStillMovingHere = replicaSet.Version == layoutVersion && replicaSet.LocalIndex >= 0;
        var result = isStillMovingHere
            ? await CompareAsync(partition, replicaSet, sources, services.MoveRateLimit).ConfigureAwait(false)
            : null;
        services.Metrics.Moved.Add(result is null ? 0 : 1);
        return result;
    }

    /// <summary>
    /// Compares a partition with its other owners until all have the same rows; null if one does not respond.
    /// </summary>
    private async Task<ComparisonResult?> RepairAsync(long partition, ulong sources)
    {
        var replicaSet = services.ReplicasOf(partition);
        var first = await CompareAsync(partition, replicaSet, sources, rateLimit: null).ConfigureAwait(false);
        if (first is not { Fetched: > 0 })
        {
            return first;
        }

        // Rows fetched from one owner may have arrived after the comparison with another scanned past them, so repeat
        // it.
        return await CompareAsync(partition, replicaSet, sources, rateLimit: null).ConfigureAwait(false) is { } second
            ? first.Value.Plus(second) with
            {
                Rows = second.Rows,
            }
            : null;
    }

    /// <summary>
    /// Sends the layout to each owner in the mask <paramref name="sources"/>, and exchanges the rows that differ with
    /// it; null if one does not respond with the disk that the layout names.
    /// </summary>
    private async Task<ComparisonResult?> CompareAsync(
        long partition,
        ReplicaSet replicaSet,
        ulong sources,
        TokenBucket? rateLimit
    )
    {
        var total = new ComparisonResult(Rows: 0, Fetched: 0, Sent: 0, IsFinished: true, Completeness.Complete);
        var stop = _stopping.Token;
        foreach (var (at, node) in replicaSet.Nodes.Index())
        {
            var isSource = (sources & (1ul << at)) != 0;
            if (!isSource || at == replicaSet.LocalIndex)
            {
                continue;
            }

            var fence = services.Layouts.FenceRequest(StorageKeys.TableOf(partition));
            var responses = await services.Peers.RequestAllAsync(node, [fence], stop).ConfigureAwait(false);
            if (responses is not [var fenced] || !replicaSet.IsFromExpectedDisk(at, fenced))
            {
                return null;
            }

            var comparison = new ReplicaComparison(services, node, rateLimit)
            {
                Disk = fenced.Disk,
                SetVersion = replicaSet.Version,
            };
            var result = await comparison.RunAsync(partition, stop).ConfigureAwait(false);
            if (!result.IsFinished)
            {
                return null;
            }

            // Each comparison covers the same rows, so their number is not added up.
            total = total.Plus(result) with
            {
                Rows = Math.Max(total.Rows, result.Rows),
            };
        }

        return total;
    }

    private sealed record Job(long Ticket, long StartedAt)
    {
        public Task Work { get; set; } = Task.CompletedTask;

        /// <summary>Null unless the work has succeeded.</summary>
        public ComparisonResult? Result { get; set; }
    }
}
