using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Runs long jobs on a partition at another node's request: fetching its rows for a move, or comparing it now. The
/// other node polls by repeating its request, and gets the result once there is one.
/// </summary>
internal sealed class PartitionJobs(CopyParts parts) : IAsyncDisposable
{
    private const int AtOnce = 4;
    private static readonly TimeSpan _again = TimeSpan.FromMilliseconds(500);

    private readonly CancellationTokenSource _stopping = new();
    private readonly SemaphoreSlim _turns = new(AtOnce);
    private readonly Lock _gate = new();
    private readonly Dictionary<(CopyQuestion Kind, long Partition), Job> _jobs = [];
    private readonly List<Task> _running = [];

    /// <summary>Builds the request for a job.</summary>
    /// <param name="kind"><see cref="CopyQuestion.Fill"/> or <see cref="CopyQuestion.Repair"/>.</param>
    /// <param name="partition">The partition.</param>
    /// <param name="ticket">Distinguishes it from earlier jobs. For a fill, it is the step of the move.</param>
    /// <param name="sources">The mask of the owners to compare with.</param>
    public static CopyRequest Request(CopyQuestion kind, long partition, long ticket, ulong sources) =>
        new(kind, CopyKey.Of(partition, []), (ulong)ticket, BitConverter.GetBytes(sources));

    /// <summary>
    /// Reads a response: <c>rows:i64, fetched:i64, sent:i64, one way:u8</c>; null while the job is running.
    /// </summary>
    public static Compared? ResultOf(CopyAnswer answer)
    {
        var told = answer.Record.Span;
        return told.IsEmpty ? null : new Compared(
            BitConverter.ToInt64(told), BitConverter.ToInt64(told[8..]), BitConverter.ToInt64(told[16..]),
            IsWhole: true, Completeness.Complete)
        { IsOneWay = told[24] == 1 };
    }

    /// <summary>Starts a job unless it is running, and returns its result if it has one.</summary>
    public CopyAnswer Answer(in CopyRequest request)
    {
        var kind = request.Question;
var partition = CopyKey.PartitionOf(request.Place);
        var ticket = (long)request.Known;
var sources = BitConverter.ToUInt64(request.Record.Span);
        lock (_gate)
        {
            var job = _jobs.GetValueOrDefault((kind, partition));
            if (job?.Ticket == ticket && job is { Work.IsCompleted: true, Result: { } done })
            {
                return CopyAnswer.Tell((byte[])
                [
                    .. BitConverter.GetBytes(done.Rows), .. BitConverter.GetBytes(done.Fetched),
                    .. BitConverter.GetBytes(done.Sent), done.IsOneWay ? (byte)1 : (byte)0,
                ]);
            }

            var isDue = job?.Ticket != ticket
                || (job.Work.IsCompleted && parts.Time.GetElapsedTime(job.Begun) > _again);
            if (isDue && !_stopping.IsCancellationRequested)
            {
                var next = _jobs[(kind, partition)] = new Job(ticket, parts.Time.GetTimestamp());
                next.Work = BackgroundTasks.QueueJobAsync(
                    "partition transfer",
                    async () => next.Result = await RunAsync(kind, partition, ticket, sources).ConfigureAwait(false));
                _running.RemoveAll(task => task.IsCompleted);
                _running.Add(next.Work);
            }

            return CopyAnswer.Tell(default);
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
        _turns.Dispose();
        _stopping.Dispose();
    }

    private async Task<Compared?> RunAsync(CopyQuestion kind, long partition, long ticket, ulong sources)
    {
        try
        {
            await _turns.WaitAsync(_stopping.Token).ConfigureAwait(false);
            try
            {
                return kind == CopyQuestion.Fill
                    ? await FillAsync(partition, ticket, sources).ConfigureAwait(false)
                    : await RepairAsync(partition, sources).ConfigureAwait(false);
            }
            finally
            {
                _turns.Release();
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or ObjectDisposedException)
        {
            return null;
        }
    }

    /// <summary>
    /// Fetches a partition for a move. Each source is first fenced: it stores the move's layout. So either it
    /// acknowledged a write before that, and this disk fetches the write; or afterwards, and the write's coordinator
    /// learns of the move.
    /// </summary>
    private async Task<Compared?> FillAsync(long partition, long step, ulong sources)
    {
        await parts.Layouts.KeepAsync(CopyKey.TableOf(partition)).ConfigureAwait(false);
        var holders = parts.HoldersOf(partition);
        var result = holders.Step == step && holders.Own >= 0
            ? await CompareAsync(partition, holders, sources, parts.MovePace).ConfigureAwait(false)
            : null;
        parts.Measures.Moved.Add(result is null ? 0 : 1);
        return result;
    }

    private async Task<Compared?> RepairAsync(long partition, ulong sources)
    {
        var holders = parts.HoldersOf(partition);
        var first = await CompareAsync(partition, holders, sources, pace: null).ConfigureAwait(false);
        if (first is not { Fetched: > 0 })
        {
            return first;
        }

        // Rows fetched from one owner may have arrived after the comparison with another scanned past them, so repeat
        // it.
        return await CompareAsync(partition, holders, sources, pace: null).ConfigureAwait(false) is { } second
            ? first.Value.With(second) with { Rows = second.Rows }
            : null;
    }

    private async Task<Compared?> CompareAsync(long partition, HolderSet holders, ulong sources, TokenBucket? pace)
    {
        var sum = new Compared(0, 0, 0, IsWhole: true, Completeness.Complete);
var stop = _stopping.Token;
        foreach (var (at, node) in holders.Nodes.Index())
        {
            if ((sources & (1ul << at)) == 0 || at == holders.Own)
            {
                continue;
            }

            var fence = parts.Layouts.Fence(CopyKey.TableOf(partition));
            if (await parts.Peers.AskAllAsync(node, [fence], stop).ConfigureAwait(false) is not [var fenced]
                || !holders.IsFrom(at, fenced))
            {
                return null;
            }

            var comparison = new CopyComparison(parts, node, pace) { Disk = fenced.Disk, Step = holders.Step };
            var result = await comparison.RunAsync(partition, stop).ConfigureAwait(false);
            if (!result.IsWhole)
            {
                return null;
            }

            sum = sum.With(result) with { Rows = Math.Max(sum.Rows, result.Rows) };
        }

        return sum;
    }

    private sealed record Job(long Ticket, long Begun)
    {
        public Task Work { get; set; } = Task.CompletedTask;

        /// <summary>Null unless the work has succeeded.</summary>
        public Compared? Result { get; set; }
    }
}
