using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>Receives the responses of replicas. Its methods are called on any thread, and must not block.</summary>
internal interface IReplicaWaiter
{
    /// <summary>Receives a replica's response; null when none will come.</summary>
    void OnResponse(int replicaIndex, ReplicaResponse? response);

    /// <summary>Reports that a replica is slow, or seems down. Its response may still come.</summary>
    void OnDelay(int replicaIndex, bool isDown);
}

/// <summary>
/// Batches the requests to one other replica on one channel. Only one frame is in flight at a time, and the requests
/// that arrive meanwhile share the next frame. The queue also tracks whether that node is late or down, and applies
/// what each response frame reports: the gossip state, newer layouts and dropped tables.
/// </summary>
internal sealed class ReplicaQueue
{
    private const int MaxFrameBytes = 4 << 20;
    private const int MaxRequestsPerFrame = 1024;

    private const int MaxWaitingBytes = 64 << 20;

    /// <summary>
    /// Memory is reserved in steps of this size, and the first is free, so small requests never touch the budget.
    /// </summary>
    private const int MemoryStep = 256 << 10;

    /// <summary>
    /// After a failure, requests wait this long and are then tried together, because each attempt costs more than a
    /// request.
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
    private List<Pending>? _inFlight;
    private long _waitingBytes;

    /// <summary>Whether the waiting requests should be sent as soon as no frame is in flight.</summary>
    private bool _isDue;
    private bool _isSendTimerSet;
    private volatile bool _isLate;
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
            hasCapacity = _waiting.Count == 0 || TryReserve(_waitingBytes + request.Length);
            isHealthy = IsHealthy;
            if (hasCapacity)
            {
                Enqueue(new Pending(request, waiter, replicaIndex));
                _isDue |= isUrgent && !IsDown;
                batch = DequeueFrame();
            }
        }

        // Waiters are called outside the lock. A full queue fails the request at once.
        if (!hasCapacity)
        {
            waiter.OnResponse(replicaIndex, null);
        }
        else if (!isHealthy)
        {
            waiter.OnDelay(replicaIndex, IsDown);
        }

        Send(batch);
    }

    // Dividing and multiplying rounds down to whole steps, which is why the first step is free.
    private bool TryReserve(long bytes) =>
        bytes <= MaxWaitingBytes && _memory.TryResize(bytes / MemoryStep * MemoryStep);

    private void AddWaiting(long bytes)
    {
        _waitingBytes += bytes;
        _memory.Resize(_waitingBytes / MemoryStep * MemoryStep);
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

        var batch = new List<Pending>(Math.Min(_waiting.Count, MaxRequestsPerFrame));
        var bytes = 0L;
        while (
            batch.Count < MaxRequestsPerFrame
            && _waiting.TryPeek(out var next)
            && (bytes == 0 || bytes + next.Request.Length <= MaxFrameBytes)
        )
        {
            bytes += next.Request.Length;
            batch.Add(_waiting.Dequeue());
        }

        AddWaiting(-bytes);
        _isDue = _waiting.Count > 0;
        _lateTimer.Change(_lateAfter, Timeout.InfiniteTimeSpan);
        _inFlight = batch;
        return batch;
    }

    private void Send(List<Pending>? batch)
    {
        if (batch is not null)
        {
            BackgroundTasks.Forget("replica requests", OnFailure.EndNode, SendAsync(batch));
        }
    }

    /// <summary>Sends a frame, with one retry, and passes each response to its waiter.</summary>
    private async Task SendAsync(List<Pending> batch)
    {
        var wasDown = IsDown;
        var responses = await TrySendAsync(batch, seconds: wasDown ? 2 : 1).ConfigureAwait(false);
        if (responses is null && !wasDown)
        {
            // The connection may have been stale, or this machine was paused. Every request is safe to retry.
            ReportDelay();
            responses = await TrySendAsync(batch, seconds: 2).ConfigureAwait(false);
        }

        // The next frame goes out before this one's callers are woken.
        Send(Finish(batch, responses));
        MemoryReturn.AfterRecord(responses?.Sum(static response => (long)response.Record.Length) ?? 0);
        for (var at = 0; at < batch.Count; at++)
        {
            if (responses is not null && responses[at].IsRejected(ReplicaRejection.TableDropped))
            {
                _tables.RecordDropped(StorageKeys.TableOf(batch[at].Request.StorageKey));
            }

            // A request whose response did not fit into the frame is queued again, so its waiter keeps waiting.
            if (responses is null || !responses[at].IsRejected(ReplicaRejection.FrameFull))
            {
                batch[at].Waiter.OnResponse(batch[at].ReplicaIndex, responses?[at]);
            }
        }
    }

    /// <summary>
    /// Sends a frame once, and returns the responses; null if that fails. The timeout is <paramref name="seconds"/>,
    /// plus one for each MiB.
    /// </summary>
    private async ValueTask<ReplicaResponse[]?> TrySendAsync(List<Pending> batch, int seconds)
    {
        ReplicaResponse[]? responses = null;
        try
        {
            if (_nodes.LinkTo(_node) is { } link)
            {
                var requests = batch.ConvertAll(static pending => pending.Request);
                _layouts.AddLayoutRequests(requests);
                var frame = ReplicaFrames.EncodeRequests(_guard.EncodeFor(_node), requests);
                // No client waits for a comparison, whose responses may be long.
                var limit = TimeSpan.FromSeconds(
                    (seconds * (_channel == PeerChannel.CopyComparisons ? 3 : 1)) + (frame.Length >> 20)
                );
                (var gossipState, responses) = await link.CallReplicaAsync(
                        _channel,
                        frame,
                        body => ReplicaFrames.DecodeResponses(body, requests.Count),
                        limit,
                        CancellationToken.None
                    )
                    .ConfigureAwait(false);
                // Check the sender and merge its gossip state, before any response is used.
                _guard.RememberMark(await _guard.ReceiveAsync(gossipState).ConfigureAwait(false));
                _layouts.ReceiveLayouts(requests, responses, batch.Count);
            }
        }
        catch (Exception failure)
            when (failure is PeerUnavailableException or ObjectDisposedException or InvalidDataException)
        {
            responses = null;
        }

        Volatile.Write(ref _failedAt, responses is null ? _time.GetTimestamp() : 0);
        return responses;
    }

    /// <summary>
    /// Ends the frame in flight, and returns the next one if it is due. Requests that must fail with this frame are
    /// added to <paramref name="batch"/>.
    /// </summary>
    private List<Pending>? Finish(List<Pending> batch, ReplicaResponse[]? responses)
    {
        lock (_gate)
        {
            Invariant.Holds(ReferenceEquals(_inFlight, batch), "one frame is under way to a replica on a channel");
            _inFlight = null;
            _isLate = false;
            for (var at = 0; responses is not null && at < batch.Count; at++)
            {
                if (responses[at].IsRejected(ReplicaRejection.FrameFull))
                {
                    Enqueue(batch[at]);
                    _isDue = true;
                }
            }

            // After a failure, keep one frame's worth for another attempt, because the node may be back. Fail the rest,
            // which would pile up.
            while (
                responses is null
                && _waiting.Count > 1
                && (_waiting.Count > MaxRequestsPerFrame || _waitingBytes > MaxFrameBytes)
            )
            {
                batch.Add(_waiting.Dequeue());
                AddWaiting(-batch[^1].Request.Length);
            }

            return DequeueFrame();
        }
    }

    /// <summary>Tells all waiters that the frame in flight is late, so that they can turn to other replicas.</summary>
    private void ReportDelay()
    {
        Pending[] delayed;
        lock (_gate)
        {
            _isLate = _inFlight is not null;
            delayed = _inFlight is null ? [] : [.. _inFlight, .. _waiting];
        }

        var isDown = IsDown;
        foreach (var pending in delayed)
        {
            pending.Waiter.OnDelay(pending.ReplicaIndex, isDown);
        }
    }

    private readonly record struct Pending(ReplicaRequest Request, IReplicaWaiter Waiter, int ReplicaIndex);
}
