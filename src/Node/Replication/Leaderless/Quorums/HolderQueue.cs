using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>Receives the responses of replicas. Its methods are called on any thread, and must not block.</summary>
internal interface ICopyWaiter
{
    /// <summary>Receives a replica's response; null when none will come.</summary>
    void Take(int copy, CopyAnswer? answer);

    /// <summary>Reports that a replica is slow, or seems down. Its response may still come.</summary>
    void Delay(int copy, bool isDown);
}

/// <summary>
/// Batches the requests to one other replica on one channel. Only one frame is in flight at a time, and the requests
/// that arrive meanwhile share the next frame.
/// </summary>
internal sealed class HolderQueue
{
    private const int MostPerFrame = 4 << 20;
    private const int MostRequests = 1024;

    private const int MostWaiting = 64 << 20;

    /// <summary>
    /// Memory is reserved in steps of this size, and the first is free, so small requests never touch the budget.
    /// </summary>
    private const int MemoryStep = 256 << 10;

    /// <summary>
    /// After a failure, requests wait this long and are then tried together, because each attempt costs more than a
    /// request.
    /// </summary>
    private static readonly TimeSpan _rest = TimeSpan.FromMilliseconds(50);

    /// <summary>A frame that takes longer than this is late, and the waiters turn to other replicas too.</summary>
    private static readonly TimeSpan _late = TimeSpan.FromMilliseconds(10);

    /// <summary>
    /// How long a write that no client waits for is delayed, so that more writes share its frame and its sync.
    /// </summary>
    private static readonly TimeSpan _linger = TimeSpan.FromMilliseconds(4);

    /// <summary>How long the other node counts as down after a failure.</summary>
    private static readonly TimeSpan _remembered = TimeSpan.FromSeconds(5);

    private readonly string _to;
    private readonly PeerChannel _channel;
    private readonly ICopyHolders _holders;
    private readonly FolderGuard _guard;
    private readonly TableRouter _tables;
    private readonly Layouts _layouts;
    private readonly TimeProvider _time;
    private readonly ITimer _starter;
    private readonly ITimer _watch;
    private readonly Lock _gate = new();
    private readonly Queue<Pending> _waiting = new();

    /// <summary>
    /// Covers the queued records, which may stay after their request has ended and released its own reservation.
    /// </summary>
    private readonly Reservation _memory;
    private List<Pending>? _underWay;
    private long _waitingBytes;
    private bool _isDue;
    private bool _isTimed;
    private volatile bool _isLate;
    private long _failedAt;

    /// <summary>Creates the queue to a node.</summary>
    public HolderQueue(string to, PeerChannel channel, ICopyHolders holders, FolderGuard guard, TableRouter tables,
        Layouts layouts, TimeProvider time, MemoryBudget memory)
    {
        _to = to;
_channel = channel;
_holders = holders;
_guard = guard;
_tables = tables;
_time = time;
        _layouts = layouts;
        _memory = memory.Open(owner: $"{to}/{channel}");
        // The timers outlive the request that came first, and must not keep its trace.
        using var detached = ExecutionContext.SuppressFlow();
        _starter = time.CreateTimer(_ => Start(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _watch = time.CreateTimer(_ => TellDelay(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether the last attempt failed recently.</summary>
    public bool IsDown => Volatile.Read(ref _failedAt) is not 0 and var at && _time.GetElapsedTime(at) < _remembered;

    /// <summary>Whether a response is likely to come soon.</summary>
    public bool IsWell => !_isLate && !IsDown;

    /// <summary>Queues a request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="waiter">Receives the response.</param>
    /// <param name="copy">The index by which the waiter knows this replica.</param>
    /// <param name="isUrgent">
    /// Whether a caller is waiting for this response. Otherwise the request may be delayed.
    /// </param>
    public void Ask(in CopyRequest request, ICopyWaiter waiter, int copy, bool isUrgent = true)
    {
        List<Pending>? taken = null;
        bool hasRoom, isWell;
        lock (_gate)
        {
            hasRoom = _waiting.Count == 0 || TryReserve(_waitingBytes + request.Length);
isWell = IsWell;
            if (hasRoom)
            {
                Enqueue(new Pending(request, waiter, copy));
                _isDue |= isUrgent && !IsDown;
                taken = DequeueFrame();
            }
        }

        if (!hasRoom)
        {
            waiter.Take(copy, null);
        }
        else if (!isWell)
        {
            waiter.Delay(copy, IsDown);
        }

        Send(taken);
    }

    private bool TryReserve(long bytes) => bytes <= MostWaiting && _memory.TryResize(bytes / MemoryStep * MemoryStep);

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

    private void Start()
    {
        List<Pending>? taken;
        lock (_gate)
        {
            _isTimed = false;
_isDue = _waiting.Count > 0;
            taken = DequeueFrame();
        }

        Send(taken);
    }

    /// <summary>
    /// Dequeues the next frame's requests if it should be sent now; otherwise null. Called under the lock.
    /// </summary>
    private List<Pending>? DequeueFrame()
    {
        if (_waiting.Count > 0 && !_isDue && !_isTimed)
        {
            _isTimed = true;
            _starter.Change(IsDown ? _rest : _linger, Timeout.InfiniteTimeSpan);
        }

        if (_underWay is not null || _waiting.Count == 0 || !_isDue)
        {
            return null;
        }

        var taken = new List<Pending>(Math.Min(_waiting.Count, MostRequests));
        var bytes = 0L;
        while (taken.Count < MostRequests && _waiting.TryPeek(out var next) && (bytes == 0 || bytes + next.Request.Length <= MostPerFrame))
        {
            bytes += next.Request.Length;
            taken.Add(_waiting.Dequeue());
        }

        AddWaiting(-bytes);
        _isDue = _waiting.Count > 0;
        _watch.Change(_late, Timeout.InfiniteTimeSpan);
        return _underWay = taken;
    }

    private void Send(List<Pending>? taken)
    {
        if (taken is not null)
        {
            BackgroundTasks.Forget("replica requests", OnFailure.EndNode, SendAsync(taken));
        }
    }

    private async Task SendAsync(List<Pending> taken)
    {
        var wasDown = IsDown;
        var answers = await TryAsync(taken, seconds: wasDown ? 2 : 1).ConfigureAwait(false);
        if (answers is null && !wasDown)
        {
            // The connection may have been stale, or this machine was paused. Every request is safe to retry.
            TellDelay();
            answers = await TryAsync(taken, seconds: 2).ConfigureAwait(false);
        }

        // The next frame goes out before this one's callers are woken.
        Send(Finish(taken, answers));
        MemoryReturn.AfterRecord(answers?.Sum(static answer => (long)answer.Record.Length) ?? 0);
        for (var at = 0; at < taken.Count; at++)
        {
            if (answers is not null && answers[at].IsRefused(CopyRefusal.TableGone))
            {
                _tables.NoteDropped(CopyKey.TableOf(taken[at].Request.Place));
            }

            if (answers is null || !answers[at].IsRefused(CopyRefusal.TooMuch))
            {
                taken[at].Waiter.Take(taken[at].Copy, answers?[at]);
            }
        }
    }

    private async ValueTask<CopyAnswer[]?> TryAsync(List<Pending> taken, int seconds)
    {
        CopyAnswer[]? answers = null;
        try
        {
            if (_holders.LinkTo(_to) is { } link)
            {
                var requests = taken.ConvertAll(static pending => pending.Request);
                _layouts.AddQuestions(requests);
                var frame = CopyFrames.Ask(_guard.EncodeFor(_to), requests);
                // No client waits for a comparison, whose responses may be long.
                var limit = TimeSpan.FromSeconds((seconds * (_channel == PeerChannel.CopyComparisons ? 3 : 1)) + (frame.Length >> 20));
                (var facts, answers) = await link.AskCopyAsync(
                    _channel, frame, body => CopyFrames.ReadAnswer(body, requests.Count), limit, CancellationToken.None)
                    .ConfigureAwait(false);
                _guard.Remember(await _guard.HearAsync(facts).ConfigureAwait(false));
                _layouts.Hear(requests, answers, taken.Count);
            }
        }
        catch (Exception away) when (away is PeerUnavailableException or ObjectDisposedException or InvalidDataException)
        {
            answers = null;
        }

        Volatile.Write(ref _failedAt, answers is null ? _time.GetTimestamp() : 0);
        return answers;
    }

    private List<Pending>? Finish(List<Pending> taken, CopyAnswer[]? answers)
    {
        lock (_gate)
        {
            Invariant.Holds(ReferenceEquals(_underWay, taken), "one frame is under way to a replica on a channel");
            _underWay = null;
_isLate = false;
            for (var at = 0; answers is not null && at < taken.Count; at++)
            {
                if (answers[at].IsRefused(CopyRefusal.TooMuch))
                {
                    Enqueue(taken[at]);
                    _isDue = true;
                }
            }

            // After a failure, keep one frame's worth for another attempt, because the node may be back. Fail the rest,
            // which would pile up.
            while (answers is null && _waiting.Count > 1 && (_waiting.Count > MostRequests || _waitingBytes > MostPerFrame))
            {
                taken.Add(_waiting.Dequeue());
                AddWaiting(-taken[^1].Request.Length);
            }

            return DequeueFrame();
        }
    }

    private void TellDelay()
    {
        Pending[] delayed;
        lock (_gate)
        {
            _isLate = _underWay is not null;
            delayed = _underWay is null ? [] : [.. _underWay, .. _waiting];
        }

        var isDown = IsDown;
        foreach (var pending in delayed)
        {
            pending.Waiter.Delay(pending.Copy, isDown);
        }
    }

    private readonly record struct Pending(CopyRequest Request, ICopyWaiter Waiter, int Copy);
}
