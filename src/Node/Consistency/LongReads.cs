using System.Runtime.CompilerServices;
using RaftCluster.Node.Budgets;

namespace RaftCluster.Node.Consistency;

/// <summary>
/// Threads of their own for reads that go through many rows. The thread pool is what agreement runs on, and it has few threads: some
/// long reads at a time would have heartbeats wait behind them. So a read begins where its request came, and one that takes longer
/// goes on here, in turns with the others. The turns go round the lanes, so one caller's backlog delays no other.
/// </summary>
internal sealed class LongReads : IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ReadLane, Queue<Action>> _waiting = [];
    private readonly Queue<ReadLane> _round = new();
    private readonly SemaphoreSlim _ready = new(0);
    private readonly int _most;
    private int _threads;
    private bool _isOver;

    /// <summary>Makes them; a thread is started when it is needed first.</summary>
    /// <param name="most">How many there are at most; null for all processors but one.</param>
    public LongReads(int? most = null) => _most = most ?? Math.Max(1, Environment.ProcessorCount - 1);

    /// <summary>Whether some read waits for its turn.</summary>
    public bool AnyWaits => _ready.CurrentCount > 0;

    /// <summary>
    /// The memory for rows that requests hold while they wait for a turn here, or for room for their answer. While it
    /// is full, no further read of many rows begins.
    /// </summary>
    public MemoryBudget Waiting { get; init; } = new("waiting-rows", long.MaxValue);

    /// <summary>Measures the turns. A simulation stops this clock, so that its reads stay on its one thread.</summary>
    public Func<long> Milliseconds { get; set; } = static () => Environment.TickCount64;

    /// <summary>Has a read go on, behind those that wait in its lane.</summary>
    public void Enqueue(ReadLane lane, Action read)
    {
        lock (_gate)
        {
            if (!_isOver)
            {
                if (!_waiting.TryGetValue(lane, out var reads))
                {
                    _waiting[lane] = reads = new Queue<Action>();
                    _round.Enqueue(lane);
                }

                reads.Enqueue(read);
                _ready.Release();
                if (_threads < _most)
                {
                    _threads++;
                    new Thread(Run) { Name = "long reads", IsBackground = true }.Start();
                }

                return;
            }
        }

        // The node stops: what is still read ends elsewhere.
        _ = ThreadPool.UnsafeQueueUserWorkItem(static next => next(), read, preferLocal: false);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            if (!_isOver)
            {
                _isOver = true;
                _ready.Release(_most);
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
                // Only its end wakes a thread for nothing.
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

/// <summary>The long reads that wait behind each other.</summary>
/// <param name="Caller">Their token; null for the node's own reads, and where nobody needs a token.</param>
/// <param name="ChecksWrite">Whether they check writes, which must not wait for their caller's other reads.</param>
internal readonly record struct ReadLane(string? Caller, bool ChecksWrite);

/// <summary>
/// How long a read has held its thread. Whoever goes through rows asks <see cref="IsOver"/> after each, and awaits
/// <see cref="GoOnAsync(CancellationToken)"/> when it is.
/// </summary>
/// <param name="threads">Where it goes on.</param>
/// <param name="lane">Where it waits.</param>
internal sealed class Pace(LongReads threads, ReadLane lane = default)
{
    /// <summary>How long a read may hold a thread of the pool: most are done by then.</summary>
    private const long FirstTurn = 1;

    /// <summary>How long a turn on a thread of its own is, when others wait.</summary>
    private const long Turn = 5;

    /// <summary>How much longer a turn lasts while nobody waits. Between turns a read notices that its client is gone.</summary>
    private const long Overtime = 50;

    private const int RowsBetweenLooks = 16;

    private long _end = threads.Milliseconds() + FirstTurn;
    private int _rows;
    private Reservation? _held;

    /// <summary>Whether the read has left the thread pool.</summary>
    public bool IsLong { get; private set; }

    /// <summary>Counts a row, or another small step, and says whether the turn is over.</summary>
    public bool IsOver => ++_rows % RowsBetweenLooks == 0 && IsLate;

    /// <summary>As <see cref="IsOver"/>, after a step that may have taken long by itself.</summary>
    public bool IsLate => threads.Milliseconds() - _end is > 0 and var late
        && (!IsLong || threads.AnyWaits || late > Overtime);

    /// <summary>Goes on when it is this read's turn again.</summary>
    /// <param name="aborted">Cancelled when nobody waits for it any more.</param>
    public NextTurn GoOnAsync(CancellationToken aborted) => GoOnAsync(held: 0, aborted);

    /// <summary>The same for a read that holds so many bytes of rows meanwhile.</summary>
    public NextTurn GoOnAsync(long held, CancellationToken aborted)
    {
        aborted.ThrowIfCancellationRequested();
        return new NextTurn(this, held);
    }

    /// <summary>Gives the thread back when the read has ended: what its connection asks next is not for here.</summary>
    /// <remarks>An async method could finish on the pool before its caller awaits it, and the caller would keep the thread.</remarks>
    public ConfiguredTaskAwaitable EndAsync() => Task.CompletedTask.ConfigureAwait(IsLong ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);

    /// <summary>The wait for a turn.</summary>
    internal readonly struct NextTurn(Pace pace, long held) : ICriticalNotifyCompletion
    {
        public bool IsCompleted => false;

        public NextTurn GetAwaiter() => this;

        public void GetResult()
        {
            pace._held?.Dispose();
            pace._end = pace.Threads.Milliseconds() + Turn;
        }

        public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

        public void UnsafeOnCompleted(Action continuation)
        {
            pace.IsLong = true;
            (pace._held ??= pace.Threads.Waiting.Open()).Resize(held);
            pace.Threads.Enqueue(pace.Lane, continuation);
        }
    }

    private LongReads Threads => threads;

    private ReadLane Lane => lane;
}
