using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Batches the requests to one other replica on one channel (a connection for one kind of traffic). Without batching,
/// each write would cost the receiver a message and a sync of its own. A frame is one message with a batch of requests.
/// The requests that arrive while a frame is in flight share the next one. Usually that waits until the first has its
/// response, but over a connection with a long round trip, <see cref="Pacing"/> lets several overlap. This file has the
/// queue, and decides when a frame is due. <c>ReplicaQueue.Sending.cs</c> sends the frames, and notices when the other
/// node is late or down.
/// </summary>
/// <remarks>
/// A request goes through three stages. First it waits for others to share its frame: for <c>_linger</c>, or for
/// <c>_backoff</c> if the node is down. An urgent request (one that a caller is waiting for) skips the linger, and
/// takes the waiting ones along. Second, it is due, and waits only for the frames before it. Third, it is in flight,
/// until its <see cref="IReplicaWaiter"/> gets the response.
/// </remarks>
internal sealed partial class ReplicaQueue
{
    private const int MaxFrameBytes = 4 << 20;
    private const int MaxRequestsPerFrame = 1024;

    /// <summary>A request fails at once if the queue would grow beyond this.</summary>
    private const int MaxWaitingBytes = 64 << 20;

    /// <summary>
    /// The reserved memory is rounded down to a multiple of this, so small requests never touch the budget. For
    /// example, a queue of 200 KiB reserves nothing, and one of 600 KiB reserves 512 KiB.
    /// </summary>
    private const int MemoryStep = 256 << 10;

    /// <summary>
    /// While the other node is down, requests wait this long, so that many of them share one attempt to reach it.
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

    // Each response also brings news for these three: whether this node's data was rolled back, which tables are
    // dropped, and which members store each partition.
    private readonly FolderGuard _guard;
    private readonly TableRouter _tables;
    private readonly LayoutCache _layouts;

    private readonly AbandonedRows _abandoned;
    private readonly TimeProvider _time;

    /// <summary>
    /// Sends requests after <see cref="_linger"/>, <see cref="_backoff"/> or <see cref="DelayBehindFrames"/>.
    /// </summary>
    private readonly ITimer _sendTimer;

    /// <summary>Notifies the waiters if a frame is still in flight after <see cref="_lateAfter"/>.</summary>
    private readonly ITimer _lateTimer;
    private readonly Lock _gate = new();
    private readonly Queue<Pending> _waiting = new();

    /// <summary>
    /// The memory for the queued records. A client's request has its own reservation, but ends once it has a quorum,
    /// while its record may still be queued here for a slow replica.
    /// </summary>
    private readonly Reservation _memory;

    private readonly List<List<Pending>> _inFlight = [];
    private long _bytesInFlight;
    private long _sentAt;
    private long _waitingBytes;

    /// <summary>Whether the waiting requests should be sent as soon as the frames in flight allow.</summary>
    private volatile bool _isDue;
    private bool _isSendTimerSet;

    /// <summary>Whether a frame was late, and there have been frames in flight ever since.</summary>
    private volatile bool _isLate;

    /// <summary>The timestamp at which the last attempt failed; 0 if it succeeded.</summary>
    private long _failedAt;

    public ReplicaQueue(
        string node,
        PeerChannel channel,
        IReplicaNodes nodes,
        FolderGuard guard,
        TableRouter tables,
        LayoutCache layouts,
        AbandonedRows abandoned,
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
        _abandoned = abandoned;
        _memory = memory.Open(owner: $"{node}/{channel}");
        // A client's request creates the queue. The timers outlive it, and must not inherit its trace context.
        using var detached = ExecutionContext.SuppressFlow();
        _sendTimer = time.CreateTimer(_ => OnSendTimer(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _lateTimer = time.CreateTimer(_ => ReportDelay(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether the last attempt failed recently.</summary>
    public bool IsDown => Volatile.Read(ref _failedAt) is not 0 and var at && _time.GetElapsedTime(at) < _downFor;

    /// <summary>Whether the last attempt failed, however long ago.</summary>
    public bool HasFailed => Volatile.Read(ref _failedAt) != 0;

    /// <summary>Whether a response is likely to come soon.</summary>
    public bool IsHealthy => !_isLate && !IsDown;

    /// <summary>
    /// The recent round trip to the node; zero if it is unknown, or if frames to it must not overlap.
    /// </summary>
    public TimeSpan RoundTrip => _nodes.LinkTo(_node)?.PacingOf(_channel) ?? TimeSpan.Zero;

    /// <summary>Queues a request.</summary>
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

        // This sends in the background, and does nothing if no frame is due.
        Send(batch);
    }

    private static long RoundDownToStep(long bytes) => bytes / MemoryStep * MemoryStep;

    /// <summary>Reserves memory for a queue of this many bytes; false if its limit or the budget forbids it.</summary>
    private bool TryReserve(long bytes) => bytes <= MaxWaitingBytes && _memory.TryResize(RoundDownToStep(bytes));

    /// <summary>Adjusts the queue's size and its reservation, even beyond the budget. Called under the lock.</summary>
    private void ChangeWaitingBytes(long change)
    {
        _waitingBytes += change;
        _memory.Resize(RoundDownToStep(_waitingBytes));
    }

    private void Enqueue(in Pending pending)
    {
        ChangeWaitingBytes(pending.Request.Length);
        _waiting.Enqueue(pending);
    }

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
        if (_waiting.Count == 0)
        {
            return null;
        }

        if (!_isDue)
        {
            SetSendTimer(IsDown ? _backoff : _linger);
            return null;
        }

        if (DelayBehindFrames() is not { } delay)
        {
            // The end of a frame in flight calls this method again.
            return null;
        }

        if (delay != TimeSpan.Zero)
        {
            SetSendTimer(delay);
            return null;
        }

        return StartFrame();
    }

    /// <summary>Has <see cref="OnSendTimer"/> run after a delay, unless it is to run already.</summary>
    private void SetSendTimer(TimeSpan delay)
    {
        if (delay > TimeSpan.Zero && !_isSendTimerSet)
        {
            // Timers count whole milliseconds.
            _isSendTimerSet = true;
            _sendTimer.Change(
                TimeSpan.FromMilliseconds(Math.Ceiling(delay.TotalMilliseconds)),
                Timeout.InfiniteTimeSpan
            );
        }
    }

    /// <summary>Moves the next frame's requests from the queue to those in flight. Called under the lock.</summary>
    private List<Pending> StartFrame()
    {
        // Only the first frame in flight starts the timer. If each restarted it, a steady stream would never be late.
        if (_inFlight.Count == 0)
        {
            _lateTimer.Change(_lateAfter, Timeout.InfiniteTimeSpan);
        }

        var batch = DequeueWhatFits();
        _isDue = _waiting.Count > 0;
        _sentAt = _time.GetTimestamp();
        _inFlight.Add(batch);
        return batch;
    }

    /// <summary>
    /// How long a due frame must wait behind those in flight; null for until one of them ends. Called under the lock.
    /// </summary>
    private TimeSpan? DelayBehindFrames()
    {
        if (_inFlight.Count == 0)
        {
            return TimeSpan.Zero;
        }

        return IsDown || _bytesInFlight >= MaxFrameBytes
            ? null
            : Pacing.Delay(RoundTrip, _inFlight.Count, _time.GetElapsedTime(_sentAt));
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

        ChangeWaitingBytes(-bytes);
        _bytesInFlight += bytes;
        return batch;
    }

    /// <summary>A request that has no response yet.</summary>
    private readonly record struct Pending(ReplicaRequest Request, IReplicaWaiter Waiter, int ReplicaIndex);
}
