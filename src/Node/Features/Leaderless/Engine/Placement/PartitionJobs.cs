using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Runs long jobs on a partition of a placed table, whose partitions are each stored by some members (owners). A fill
/// fetches the partition's rows when it moves to this node, which would otherwise become an owner without them. A
/// repair compares its replicas for an operator. A job can outlast any request's timeout, so the node that wants it
/// polls by repeating its <see cref="Request"/>, which <c>ReplicaServer</c> passes to <see cref="Respond"/>.
/// <see cref="ResultOf"/> then reads the response.
/// </summary>
/// <remarks>
/// For example, a partition moves from {A, B, C} to {A, B, D}. The leader sends D a fill request with the sources A, B
/// and C. D starts the job, and responds at once without a result. It gives the same response to the leader's next
/// requests, until it has compared the partition with all three sources, and so has their rows.
/// <para>
/// This file starts the jobs, and keeps their results. PartitionJobs.Comparing.cs does the work for one partition.
/// Small partitions are slow to fill one by one, so a fill first joins a batch (PartitionJobs.Batches.cs).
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
    /// The limit of concurrent jobs, 20, if one of a partition's owners has a long round trip. Such jobs mostly wait
    /// for the network, so more may run. It is below the 32 moves that the leader starts at once, so that some jobs are
    /// still queued, and keep the network busy, while the leader commits the finished moves.
    /// </summary>
    private const int MaxDistantJobs = MoveLimits.Maximum * 5 / 8;

    /// <summary>A failed job is started again at most this often, however fast the other node polls.</summary>
    private static readonly TimeSpan _retryDelay = TimeSpan.FromMilliseconds(500);

    private static readonly ComparisonResult _emptyResult = new(
        Rows: 0,
        Fetched: 0,
        Sent: 0,
        IsFinished: true,
        Completeness.Complete
    );

    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _permits = new(MaxConcurrentJobs);
    private readonly SemaphoreSlim _distantPermits = new(MaxDistantJobs);
    private readonly Lock _gate = new();

    private readonly Dictionary<(ReplicaRequestKind Kind, long Partition), Job> _jobs = [];

    /// <summary>The jobs that a stop must wait for, including those that a later one has replaced.</summary>
    private readonly List<Task> _running = [];

    /// <summary>Builds the request for a job.</summary>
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
        var bytes = response.Record.Span;
        if (bytes.IsEmpty)
        {
            return null;
        }

        return _emptyResult with
        {
            Rows = BitConverter.ToInt64(bytes),
            Fetched = BitConverter.ToInt64(bytes[FetchedOffset..]),
            Sent = BitConverter.ToInt64(bytes[SentOffset..]),
            IsOneWay = bytes[IsOneWayOffset] == 1,
        };
    }

    /// <summary>Starts a job unless it is running, and returns its result if it has one.</summary>
    public ReplicaResponse Respond(in ReplicaRequest request)
    {
        var requested = new JobRequest(
            request.Kind,
            StorageKeys.PartitionOf(request.StorageKey),
            Ticket: (long)request.Argument,
            SourceMask: BitConverter.ToUInt64(request.Record.Span)
        );
        lock (_gate)
        {
            var job = _jobs.GetValueOrDefault((requested.Kind, requested.Partition));
            var isSameJob = job?.Ticket == requested.Ticket;
            if (isSameJob && job is { Work.IsCompleted: true, Result: { } done })
            {
                return ResponseOf(done);
            }

            // A new ticket starts a job. The same job has no result here, so it is still running, or has failed.
            var isDue = !isSameJob || IsRetryDue(job!);
            if (isDue && !_stopping.IsCancellationRequested)
            {
                Start(requested);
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
    private void Start(JobRequest request)
    {
        var job = new Job(request.Ticket, services.Time.GetTimestamp());
        _jobs[(request.Kind, request.Partition)] = job;

        var batch = request.Kind == ReplicaRequestKind.Fill ? AddToBatch(request) : null;
        job.Work = BackgroundTasks.QueueJobAsync(
            "partition transfer",
            async () => job.Result = await RunAsync(request, batch)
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
    private async Task<ComparisonResult?> RunAsync(JobRequest request, FillBatch? batch)
    {
        try
        {
            if (batch is not null)
            {
                await batch.Work;
                if (batch.Filled.Contains((request.Partition, request.Ticket)))
                {
                    // The leader needs no counts of a fill.
                    services.Metrics.Moved.Add();
                    return _emptyResult;
                }
            }

            return await RunAloneAsync(request);
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>Waits until the limit of concurrent jobs allows it, and then fills or repairs one partition.</summary>
    private async Task<ComparisonResult?> RunAloneAsync(JobRequest request)
    {
        var (kind, partition, ticket, sources) = request;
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

    /// <summary>The arguments of <see cref="Request"/>, as this node has received them.</summary>
    private sealed record JobRequest(ReplicaRequestKind Kind, long Partition, long Ticket, ulong SourceMask);

    private sealed record Job(long Ticket, long StartedAt)
    {
        public Task Work { get; set; } = Task.CompletedTask;

        /// <summary>Null unless the work has succeeded.</summary>
        public ComparisonResult? Result { get; set; }
    }
}
