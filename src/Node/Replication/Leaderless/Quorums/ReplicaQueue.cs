using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Batches the requests to one other replica on one channel (a connection for one kind of traffic). A frame is one
/// message with a batch of requests. Only one is in flight at a time, and the requests that arrive meanwhile share the
/// next. This file has the queue, and decides when a frame is due. <c>ReplicaQueue.Sending.cs</c> sends the frames, and
/// notices when the other node is late or down.
/// </summary>
internal sealed partial class ReplicaQueue
{
    private const int MaxFrameBytes = 4 << 20;
    private const int MaxRequestsPerFrame = 1024;

    /// <summary>A request fails at once if the queue would grow beyond this.</summary>
    private const int MaxWaitingBytes = 64 << 20;

    /// <summary>
    /// Memory is reserved in steps of this size, and the first is free, so small requests never touch the budget.
    /// </summary>
    private const int MemoryStep = 256 << 10;

    /// <summary>
    /// After a failure, requests wait this long and are then tried together, so that each does not cost an attempt of
    /// its own to reach the node.
    /// </summary>
    private static readonly TimeSpan _backoff = TimeSpan.FromMilliseconds(50);

    /// <summary>A frame that takes longer than this is late, and the waiters turn to other replicas too.</summary>
    private static readonly TimeSpan _lateAfter = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// How long a write that no client waits for is delayed, so that more writes share its frame and its sync.
    /// </summary>
    private static readonly TimeSpan _linger = TimeSpan.FromMilliseconds(4);

    /// <summary>How long the other node counts as down after a failure.</summary>
    private static readonly TimeSpan _downFor = TimeSpan.FromSeconds(5);

    private readonly string _node;
    private readonly PeerChannel _channel;
    private readonly IReplicaNodes _nodes;
    private readonly FolderGuard _guard;
    private readonly TableRouter _tables;
    private readonly LayoutCache _layouts;
    private readonly TimeProvider _time;
    private readonly ITimer _sendTimer;
    private readonly ITimer _lateTimer;
    private readonly Lock _gate = new();
    private readonly Queue<Pending> _waiting = new();

    /// <summary>
    /// Covers the queued records, which may stay after their request has ended and released its own reservation.
    /// </summary>
    private readonly Reservation _memory;

    /// <summary>The requests of the frame that awaits its response; null for none.</summary>
    private List<Pending>? _inFlight;
    private long _waitingBytes;

    /// <summary>Whether the waiting requests should be sent as soon as no frame is in flight.</summary>
    private bool _isDue;
    private bool _isSendTimerSet;
    private volatile bool _isLate;

    /// <summary>The timestamp at which the last attempt failed; 0 if it succeeded.</summary>
    private long _failedAt;

    /// <summary>Creates the queue to a node.</summary>
    public ReplicaQueue(
        string node,
        PeerChannel channel,
        IReplicaNodes nodes,
        FolderGuard guard,
        TableRouter tables,
        LayoutCache layouts,
        TimeProvider time,
        MemoryBudget memory
    )
    {
        _node = node;
        _channel = channel;
        _nodes = nodes;
        _guard = guard;
        _tables = tables;
        _time = time;
        _layouts = layouts;
        _memory = memory.Open(owner: $"{node}/{channel}");
        // The timers outlive the request that came first, and must not keep its trace.
        using var detached = ExecutionContext.SuppressFlow();
        _sendTimer = time.CreateTimer(_ => OnSendTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _lateTimer = time.CreateTimer(_ => ReportDelay(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether the last attempt failed recently.</summary>
    public bool IsDown => Volatile.Read(ref _failedAt) is not 0 and var at && _time.GetElapsedTime(at) < _downFor;

    /// <summary>Whether a response is likely to come soon.</summary>
    public bool IsHealthy => !_isLate && !IsDown;

    /// <summary>Queues a request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="waiter">Receives the response.</param>
    /// <param name="replicaIndex">The index by which the waiter knows this replica.</param>
    /// <param name="isUrgent">
    /// Whether a caller is waiting for this response. Otherwise the request may be delayed.
    /// </param>
    public void Submit(in ReplicaRequest request, IReplicaWaiter waiter, int replicaIndex, bool isUrgent = true)
    {
        List<Pending>? batch = null;
        bool hasCapacity;
        bool isHealthy;
        lock (_gate)
        {
            // An empty queue accepts a request of any length.
            hasCapacity = _waiting.Count == 0 || TryReserve(_waitingBytes + request.Length);
            isHealthy = IsHealthy;
            if (hasCapacity)
            {
                Enqueue(new Pending(request, waiter, replicaIndex));
                // While the node is down, even urgent requests wait for the backoff.
                _isDue |= isUrgent && !IsDown;
                batch = DequeueFrame();
            }
        }

        // Waiters are called outside the lock. A full queue fails the request at once.
        if (!hasCapacity)
        {
            waiter.OnResponse(replicaIndex, response: null);
        }
        else if (!isHealthy)
        {
            // Let the waiter turn to other replicas now. The request stays queued.
            waiter.OnDelay(replicaIndex, IsDown);
        }

        Send(batch);
    }

    private static long RoundDownToStep(long bytes) => bytes / MemoryStep * MemoryStep;

    private bool TryReserve(long bytes) => bytes <= MaxWaitingBytes && _memory.TryResize(RoundDownToStep(bytes));

    private void AddWaiting(long bytes)
    {
        _waitingBytes += bytes;
        _memory.Resize(RoundDownToStep(_waitingBytes));
    }

    private void Enqueue(in Pending pending)
    {
        AddWaiting(pending.Request.Length);
        _waiting.Enqueue(pending);
    }

    /// <summary>Sends the requests whose delay has ended.</summary>
    private void OnSendTimer()
    {
        List<Pending>? batch;
        lock (_gate)
        {
            _isSendTimerSet = false;
            _isDue = _waiting.Count > 0;
            batch = DequeueFrame();
        }

        Send(batch);
    }

    /// <summary>
    /// Dequeues the next frame's requests if it should be sent now. Otherwise it returns null, and sets the timer for
    /// requests that are not due yet. Called under the lock.
    /// </summary>
    private List<Pending>? DequeueFrame()
    {
        if (_waiting.Count > 0 && !_isDue && !_isSendTimerSet)
        {
            _isSendTimerSet = true;
            _sendTimer.Change(IsDown ? _backoff : _linger, Timeout.InfiniteTimeSpan);
        }

        if (_inFlight is not null || _waiting.Count == 0 || !_isDue)
        {
            return null;
        }

        var batch = DequeueWhatFits();
        _isDue = _waiting.Count > 0;
        _lateTimer.Change(_lateAfter, Timeout.InfiniteTimeSpan);
        _inFlight = batch;
        return batch;
    }

    /// <summary>Dequeues as many requests as fit into a frame, and at least one. Called under the lock.</summary>
    private List<Pending> DequeueWhatFits()
    {
        var batch = new List<Pending>(Math.Min(_waiting.Count, MaxRequestsPerFrame));
        var bytes = 0L;
        while (batch.Count < MaxRequestsPerFrame && _waiting.TryPeek(out var next))
        {
            if (bytes > 0 && bytes + next.Request.Length > MaxFrameBytes)
            {
                break;
            }

            bytes += next.Request.Length;
            batch.Add(_waiting.Dequeue());
        }

        AddWaiting(-bytes);
        return batch;
    }

    /// <summary>A request that has no response yet.</summary>
    private readonly record struct Pending(ReplicaRequest Request, IReplicaWaiter Waiter, int ReplicaIndex);
}
