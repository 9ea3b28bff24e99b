using RaftCluster.Node.Budgets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Routing;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Leaderless;

/// <summary>Waits for the answers of copies. Its methods are called on any thread, and must not block.</summary>
internal interface ICopyWaiter
{
    /// <summary>Takes a copy's answer; null when none will come.</summary>
    void Take(int copy, CopyAnswer? answer);

    /// <summary>A copy is slow, or even seems down. Its answer may still come.</summary>
    void Delay(int copy, bool isDown);
}

/// <summary>The requests for one other copy on one channel. One frame is under way at a time, and what comes meanwhile shares the next.</summary>
internal sealed class HolderQueue
{
    private const int MostPerFrame = 4 << 20;
    private const int MostRequests = 1024;

    private const int MostWaiting = 64 << 20;

    /// <summary>It reserves in such steps, and nothing for the first, so short requests never ask the budget.</summary>
    private const int MemoryStep = 256 << 10;

    /// <summary>After a failure requests wait for so long, and are tried together: each attempt costs more than a request.</summary>
    private static readonly TimeSpan _rest = TimeSpan.FromMilliseconds(50);

    /// <summary>A frame that takes longer than this is late, and other copies are asked too.</summary>
    private static readonly TimeSpan _late = TimeSpan.FromMilliseconds(10);

    /// <summary>How long a write that no client waits for stays here, so that more share its frame and its sync.</summary>
    private static readonly TimeSpan _linger = TimeSpan.FromMilliseconds(4);

    /// <summary>How long a failure says something about the other node.</summary>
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

    /// <summary>Records stay here after their request has ended, and has given its own reservation back.</summary>
    private readonly Reservation _memory;
    private List<Pending>? _underWay;
    private long _waitingBytes;
    private bool _isDue;
    private bool _isTimed;
    private volatile bool _isLate;
    private long _failedAt;

    /// <summary>Makes the queue to a node.</summary>
    public HolderQueue(string to, PeerChannel channel, ICopyHolders holders, FolderGuard guard, TableRouter tables,
        Layouts layouts, TimeProvider time, MemoryBudget memory)
    {
        (_to, _channel, _holders, _guard, _tables, _time) = (to, channel, holders, guard, tables, time);
        _layouts = layouts;
        _memory = memory.Open(owner: $"{to}/{channel}");
        // The timers outlive the request that came first, and must not keep its trace.
        using var detached = ExecutionContext.SuppressFlow();
        _starter = time.CreateTimer(_ => Start(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        _watch = time.CreateTimer(_ => TellDelay(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Whether the last attempt failed, a short while ago.</summary>
    public bool IsDown => Volatile.Read(ref _failedAt) is not 0 and var at && _time.GetElapsedTime(at) < _remembered;

    /// <summary>Whether an answer is likely to come soon.</summary>
    public bool IsWell => !_isLate && !IsDown;

    /// <summary>Asks.</summary>
    /// <param name="request">The request.</param>
    /// <param name="waiter">Takes the answer.</param>
    /// <param name="copy">The number by which the waiter knows this copy.</param>
    /// <param name="isUrgent">Whether somebody waits for this very answer.</param>
    public void Ask(in CopyRequest request, ICopyWaiter waiter, int copy, bool isUrgent = true)
    {
        List<Pending>? taken = null;
        bool hasRoom, isWell;
        lock (_gate)
        {
            (hasRoom, isWell) = (_waiting.Count == 0 || TryReserve(_waitingBytes + request.Length), IsWell);
            if (hasRoom)
            {
                Enqueue(new Pending(request, waiter, copy));
                _isDue |= isUrgent && !IsDown;
                taken = Take();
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
            (_isTimed, _isDue) = (false, _waiting.Count > 0);
            taken = Take();
        }

        Send(taken);
    }

    /// <summary>The next frame's requests, if it is to go now. Called under the lock.</summary>
    private List<Pending>? Take()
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
            // The connection may have been an old one, or this machine stood still. Every request can be repeated.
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
                // No client waits for a comparison, whose answers may be long.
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
            (_underWay, _isLate) = (null, false);
            for (var at = 0; answers is not null && at < taken.Count; at++)
            {
                if (answers[at].IsRefused(CopyRefusal.TooMuch))
                {
                    Enqueue(taken[at]);
                    _isDue = true;
                }
            }

            // One frame's worth gets an attempt of its own, for the node may be back. More would pile up while it is silent.
            while (answers is null && _waiting.Count > 1 && (_waiting.Count > MostRequests || _waitingBytes > MostPerFrame))
            {
                taken.Add(_waiting.Dequeue());
                AddWaiting(-taken[^1].Request.Length);
            }

            return Take();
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
