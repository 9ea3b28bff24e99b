using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Runs long jobs on a partition of a placed table, whose partitions are each stored by some members (owners). A fill
/// fetches the partition's rows when it moves to this node. A repair compares its replicas for an operator. The node
/// that wants the job polls by repeating its <see cref="Request"/>, which <c>ReplicaServer</c> passes to
/// <see cref="Respond"/>. <see cref="ResultOf"/> then reads the response.
/// </summary>
/// <remarks>
/// For example, a partition moves from {A, B, C} to {A, B, D}. The leader sends D a fill request with the sources A, B
/// and C. D starts the job, and responds at once without a result. It gives the same response to the leader's next
/// requests, until it has compared the partition with all three sources, and so has their rows.
/// <para>
/// Small partitions are slow to fill one by one. So a fill first joins a <c>FillBatch</c> (PartitionJobs.Batches.cs),
/// which fetches many together, and lists those that it has finished in <c>Filled</c>. The others then run alone.
/// </para>
/// </remarks>
internal sealed partial class PartitionJobs(LeaderlessServices services) : IAsyncDisposable
{
    // The offsets in an encoded result, which starts with the count of compared rows.
    private const int FetchedOffset = sizeof(long);
    private const int SentOffset = FetchedOffset + sizeof(long);
    private const int IsOneWayOffset = SentOffset + sizeof(long);

    private const int MaxConcurrentJobs = 4;

    /// <summary>
    /// The limit for jobs with an owner that is a long round trip away. They mostly wait, and the
    /// <see cref="PageWindow"/> limits their memory. It is below the number of moves that the leader starts at once, so
    /// that the link still has work while the leader commits the finished ones.
    /// </summary>
    private const int MaxDistantJobs = MoveLimits.Maximum * 5 / 8;

    /// <summary>A failed job is started again at most this often, however fast the other node polls.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(500);

    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _permits = new(MaxConcurrentJobs);
    private readonly SemaphoreSlim _distantPermits = new(MaxDistantJobs);
    private readonly Lock _gate = new();

    /// <summary>The latest job of each kind for each partition.</summary>
    private readonly Dictionary<(ReplicaRequestKind Kind, long Partition), Job> _jobs = [];

    /// <summary>The jobs that a stop must wait for, including those that a later one has replaced.</summary>
    private readonly List<Task> _running = [];

    /// <summary>Builds the request for a job.</summary>
    /// <param name="kind"><see cref="ReplicaRequestKind.Fill"/> or <see cref="ReplicaRequestKind.Repair"/>.</param>
    /// <param name="ticket">
    /// Distinguishes the job from earlier ones. For a fill, it is the version of the table's layout (the list of its
    /// partitions' owners) in which the move started. For a repair, it is a random number.
    /// </param>
    /// <param name="sources">The owners to compare with, as a bit mask over their indexes in the replica set.</param>
    public static ReplicaRequest Request(ReplicaRequestKind kind, long partition, long ticket, ulong sources) =>
        new(kind, StorageKeys.Of(partition, []), Argument: (ulong)ticket, Record: BitConverter.GetBytes(sources));

    /// <summary>
    /// Reads a job's result from a response; null while it has none. The bytes are the counts of compared, fetched and
    /// sent rows (i64 each), and a flag (u8) that another replica rejected the rows that it was sent.
    /// </summary>
    public static ComparisonResult? ResultOf(ReplicaResponse response)
    {
        // The result's other two fields are constant: only a finished job has a result, and the partitions of a placed
        // table always report Complete.
        var bytes = response.Record.Span;
        return bytes.IsEmpty
            ? null
            : new ComparisonResult(
                Rows: BitConverter.ToInt64(bytes),
                Fetched: BitConverter.ToInt64(bytes[FetchedOffset..]),
                Sent: BitConverter.ToInt64(bytes[SentOffset..]),
                IsFinished: true,
                Completeness.Complete
            )
            {
                IsOneWay = bytes[IsOneWayOffset] == 1,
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
            var isSameJob = job?.Ticket == ticket;
            if (isSameJob && job is { Work.IsCompleted: true, Result: { } done })
            {
                return ResponseOf(done);
            }

            // A new ticket starts a job. The same job has no result here, so it is still running, or has failed.
            var isDue = !isSameJob || IsRetryDue(job!);
            if (isDue && !_stopping.IsCancellationRequested)
            {
                Start(kind, partition, ticket, sources);
            }

            // An empty response means that the job is not finished.
            return ReplicaResponse.WithRecord(default);
        }
    }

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
        _distantPermits.Dispose();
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

    /// <summary>Whether a job without a result has failed, and was started long enough ago.</summary>
    private bool IsRetryDue(Job job) =>
        job.Work.IsCompleted && services.Time.GetElapsedTime(job.StartedAt) > _retryDelay;

    /// <summary>Starts a job, which replaces the partition's last one of that kind. Called under the lock.</summary>
    private void Start(ReplicaRequestKind kind, long partition, long ticket, ulong sources)
    {
        var job = new Job(ticket, services.Time.GetTimestamp());
        _jobs[(kind, partition)] = job;

        // A fill first joins a batch, which fetches many small partitions together. A repair has none.
        var batch = kind == ReplicaRequestKind.Fill ? AddToBatch(new Fill(partition, ticket, sources)) : null;
        job.Work = BackgroundTasks.QueueJobAsync(
            "partition transfer",
            async () => job.Result = await RunAsync(kind, partition, ticket, sources, batch)
        );

        // Remove the ended jobs only when the list is about to grow, so that starting thousands takes linear time.
        if (_running.Count == _running.Capacity)
        {
            _running.RemoveAll(task => task.IsCompleted);
        }

        _running.Add(job.Work);
    }

    /// <summary>
    /// Runs a job; null if it has failed, or the node is stopping. A fill first waits for its batch, and runs alone
    /// only if that has not fetched its partition.
    /// </summary>
    private async Task<ComparisonResult?> RunAsync(
        ReplicaRequestKind kind,
        long partition,
        long ticket,
        ulong sources,
        FillBatch? batch
    )
    {
        try
        {
            if (batch is not null)
            {
                await batch.Work;
                if (batch.Filled.Contains((partition, ticket)))
                {
                    // The leader needs no counts of a fill.
                    services.Metrics.Moved.Add();
                    return new ComparisonResult(Rows: 0, Fetched: 0, Sent: 0, IsFinished: true, Completeness.Complete);
                }
            }

            var isDistant = services.ReplicasOf(partition).Nodes.Any(node => services.Peers.WindowTo(node).IsLinkLong);
            var permits = isDistant ? _distantPermits : _permits;
            await permits.WaitAsync(_stopping.Token);
            try
            {
                return kind == ReplicaRequestKind.Fill
                    ? await FillAsync(partition, ticket, sources)
                    : await RepairAsync(partition, sources);
            }
            finally
            {
                permits.Release();
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Fetches a partition's rows for a move; null if that fails, or the move has ended.
    /// </summary>
    /// <remarks>
    /// Clients keep writing, so <see cref="CompareAsync"/> fences each source before it reads it: the source stores the
    /// layout with the move, and finishes its pending writes. A write from before the fence is then among the fetched
    /// rows. The response to a later one reports the move, so its coordinator repeats it with the new owners.
    /// </remarks>
    private async Task<ComparisonResult?> FillAsync(long partition, long layoutVersion, ulong sources)
    {
        // This node stores the layout with the move too, before it fetches any row.
        await services.Layouts.PersistAsync(StorageKeys.TableOf(partition));
        var replicaSet = services.ReplicasOf(partition);

        var result = IsStillMovingHere(replicaSet, layoutVersion)
            ? await CompareAsync(partition, replicaSet, sources, services.MoveRateLimit)
            : null;
        services.Metrics.Moved.Add(result is null ? 0 : 1);
        return result;
    }

    /// <summary>
    /// Whether the move that started in <paramref name="layoutVersion"/> is still running, and includes this node. A
    /// replica set has the version of the last layout that changed its partition.
    /// </summary>
    private static bool IsStillMovingHere(ReplicaSet replicaSet, long layoutVersion) =>
        replicaSet.Version == layoutVersion && replicaSet.IncludesThisNode;

    /// <summary>
    /// Compares a partition with its other owners until all have the same rows; null if one does not respond.
    /// </summary>
    private async Task<ComparisonResult?> RepairAsync(long partition, ulong sources)
    {
        var replicaSet = services.ReplicasOf(partition);
        var first = await CompareAsync(partition, replicaSet, sources, rateLimit: null);

        // The comparison has failed (null), or found nothing that this node could pass on.
        if (first is not { Fetched: > 0 })
        {
            return first;
        }

        // The owners are compared one after the other. So the first may lack rows that were fetched from the last,
        // and a second pass sends it those.
        if (await CompareAsync(partition, replicaSet, sources, rateLimit: null) is not { } second)
        {
            return null;
        }

        // Both passes cover the same rows, so only the fetched and the sent ones are added up.
        return first.Value.Plus(second) with
        {
            Rows = second.Rows,
        };
    }

    /// <summary>
    /// Fences each owner in the mask <paramref name="sources"/> with this node's layout, and exchanges the rows that
    /// differ with it. Returns null if one does not respond with the disk that the layout names, or the owners change.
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
            var responses = await services.Peers.RequestAllAsync(node, [fence], stop);
            if (responses is not [var fenced] || !replicaSet.IsFromExpectedDisk(at, fenced))
            {
                return null;
            }

            // The comparison ends unfinished if that node gets another disk, or the partition gets other owners.
            var comparison = new ReplicaComparison(services, node, rateLimit)
            {
                Disk = fenced.Disk,
                ReplicaSetVersion = replicaSet.Version,
            };
            var result = await comparison.RunAsync(partition, stop);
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
