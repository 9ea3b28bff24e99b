using System.Runtime.CompilerServices;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// Dedicated threads for reads that scan many rows. Consensus runs on the thread pool, which has few threads, so
/// several long reads there would delay heartbeats. A read starts on its request's thread, and continues here in time
/// slices if it takes longer. The slices go round-robin over the lanes, which are queues by caller, so one caller's
/// backlog delays no other.
/// </summary>
internal sealed class LongReads : IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ReadLane, Queue<Action>> _waiting = [];

    // The lanes that have waiting reads, in the order of their next slices.
    private readonly Queue<ReadLane> _round = new();

    // Released once for each waiting read.
    private readonly SemaphoreSlim _ready = new(0);
    private readonly int _maxThreads;
    private int _threads;
    private bool _isDisposed;

    /// <summary>Creates the pool. Threads are started on demand.</summary>
    /// <param name="maxThreads">The maximum number of threads; null for all processors but one.</param>
    public LongReads(int? maxThreads = null) => _maxThreads = maxThreads ?? Math.Max(1, Environment.ProcessorCount - 1);

    public bool AnyWaits => _ready.CurrentCount > 0;

    /// <summary>
    /// The memory for the rows that requests hold while they wait for a time slice, or for memory for their response.
    /// While it is full, no further read of many rows starts.
    /// </summary>
    public MemoryBudget Waiting { get; init; } = new("waiting-rows", long.MaxValue);

    /// <summary>The clock for time slices. A simulation stops it, so that its reads stay on its one thread.</summary>
    public Func<long> Milliseconds { get; set; } = static () => Environment.TickCount64;

    public void Enqueue(ReadLane lane, Action read)
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                if (!_waiting.TryGetValue(lane, out var reads))
                {
                    _waiting[lane] = reads = new Queue<Action>();
                    _round.Enqueue(lane);
                }

                reads.Enqueue(read);
                _ready.Release();
                if (_threads < _maxThreads)
                {
                    _threads++;
                    new Thread(Run) { Name = "long reads", IsBackground = true }.Start();
                }

                return;
            }
        }

        // The node is stopping, so the read finishes on the thread pool.
        _ = ThreadPool.UnsafeQueueUserWorkItem(static next => next(), read, preferLocal: false);
    }

    public void Dispose()
    {
        lock (_gate)
        {
            if (!_isDisposed)
            {
                _isDisposed = true;
                _ready.Release(_maxThreads);
            }
        }
    }

    private void Run()
    {
        while (true)
        {
            _ready.Wait();
            if (TakeNext() is not { } next)
            {
                // Only disposal wakes a thread without work.
                return;
            }

            next();
        }
    }

    private Action? TakeNext()
    {
        lock (_gate)
        {
            if (!_round.TryDequeue(out var lane))
            {
                return null;
            }

            var reads = _waiting[lane];
            var next = reads.Dequeue();
            if (reads.Count > 0)
            {
                _round.Enqueue(lane);
            }
            else
            {
                _waiting.Remove(lane);
            }

            return next;
        }
    }
}

/// <summary>Identifies a queue of long reads.</summary>
/// <param name="Caller">The caller's token; null for the node's own reads, and where no token is required.</param>
/// <param name="ChecksWrite">Whether they check writes, which must not wait for their caller's other reads.</param>
internal readonly record struct ReadLane(string? Caller, bool ChecksWrite);

/// <summary>
/// The time slice of one read. Code that scans rows checks <see cref="ShouldYield"/> after each row, and awaits
/// <see cref="YieldAsync(CancellationToken)"/> when it is true.
/// </summary>
internal sealed class Pace(LongReads threads, ReadLane lane = default)
{
    /// <summary>How long a read may hold a thread of the pool: most are done by then.</summary>
    private const long FirstSliceMilliseconds = 1;

    /// <summary>The length of a slice on a dedicated thread, in milliseconds, when other reads wait.</summary>
    private const long SliceMilliseconds = 5;

    /// <summary>
    /// How much longer a slice lasts while no read waits. Between slices, a read notices that its client is gone.
    /// </summary>
    private const long OvertimeMilliseconds = 50;

    private const int RowsBetweenChecks = 16;

    private long _end = threads.Milliseconds() + FirstSliceMilliseconds;
    private int _rows;
    private Reservation? _reservation;

    /// <summary>Whether the read has left the thread pool.</summary>
    public bool IsLong { get; private set; }

    /// <summary>Counts a row, or another small step, and returns whether the slice has expired.</summary>
    public bool ShouldYield => ++_rows % RowsBetweenChecks == 0 && IsLate;

    /// <summary>Like <see cref="ShouldYield"/>, after a step that may have taken long by itself.</summary>
    public bool IsLate
    {
        get
        {
            // A read on a dedicated thread may exceed its slice for a while if no other read waits.
            var late = threads.Milliseconds() - _end;
            return late > 0 && (!IsLong || threads.AnyWaits || late > OvertimeMilliseconds);
        }
    }

    /// <summary>Yields the thread, and continues with this read's next slice.</summary>
    /// <param name="aborted">Cancelled when the client no longer waits.</param>
    public NextSlice YieldAsync(CancellationToken aborted) => YieldAsync(heldBytes: 0, aborted);

    /// <summary>Yields the thread while the read holds so many bytes of rows.</summary>
    public NextSlice YieldAsync(long heldBytes, CancellationToken aborted)
    {
        aborted.ThrowIfCancellationRequested();
        return new NextSlice(this, heldBytes);
    }

    /// <summary>
    /// Returns to the thread pool when the read has ended, so that the connection's next request does not run here.
    /// </summary>
    /// <remarks>
    /// This is not an async method, because one could finish on the pool before its caller awaits it. The caller would
    /// then continue on the dedicated thread.
    /// </remarks>
    public ConfiguredTaskAwaitable EndAsync() =>
        Task.CompletedTask.ConfigureAwait(IsLong ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);

    internal readonly struct NextSlice(Pace pace, long heldBytes) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => false;

        public NextSlice GetAwaiter() => this;

        public void GetResult()
        {
            pace._reservation?.Dispose();
            pace._end = pace.Threads.Milliseconds() + SliceMilliseconds;
        }

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation)
        {
            pace.IsLong = true;
            // The rows that the read holds count against the budget until its next slice starts.
            (pace._reservation ??= pace.Threads.Waiting.Open()).Resize(heldBytes);
            pace.Threads.Enqueue(pace.Lane, continuation);
        }
    }

    private LongReads Threads => threads;

    private ReadLane Lane => lane;
}
