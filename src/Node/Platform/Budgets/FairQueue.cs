namespace RaftCluster.Node.Platform.Budgets;

/// <summary>
/// Limits the total cost of running work, and shares the capacity fairly between lanes, such as one for each caller
/// (start-time fair queuing). Each lane has a virtual time that advances by the cost of its admitted work, and the lane
/// that is furthest behind goes next. So a lane that requests little overtakes the backlog of others, and no lane
/// starves. Work that exceeds the capacity runs alone.
/// </summary>
/// <typeparam name="TLane">The key of a lane. Each lane is first in, first out.</typeparam>
/// <param name="capacity">The maximum total cost that is admitted at once.</param>
internal sealed class FairQueue<TLane>(long capacity)
    where TLane : notnull
{
    private readonly Lock _gate = new();
    private readonly Dictionary<TLane, Lane> _lanes = [];

    // The total cost of the work that is running.
    private long _admitted;

    // The virtual time at which the most recently admitted work was due.
    private long _virtualTime;
    private long _arrivals;

    public int Waiting
    {
        get
        {
            lock (_gate)
            {
                return _lanes.Values.Sum(static lane => lane.Waiters.Count);
            }
        }
    }

    /// <summary>Waits to be admitted. After that the caller must call <see cref="Leave"/>.</summary>
    /// <returns>False when the wait was cancelled first.</returns>
    public async ValueTask<bool> EnterAsync(TLane name, long cost, CancellationToken cancellation)
    {
        LinkedListNode<Waiter> listNode;
        lock (_gate)
        {
            // Without lanes nobody is waiting, so there is nobody to be fair to.
            if (_lanes.Count == 0 && Fits(cost))
            {
                _admitted += cost;
                return true;
            }

            if (!_lanes.TryGetValue(name, out var lane))
            {
                _lanes[name] = lane = new Lane();
            }

            // A lane that was idle has saved up no credit.
            lane.Start = Math.Max(lane.Start, _virtualTime);
            listNode = lane.Waiters.AddLast(new Waiter(cost, ++_arrivals));
            Admit();
        }

        await using var registration = cancellation.Register(() => Cancel(listNode));
        return await listNode.Value.Task;
    }

    /// <summary>Waits for a permit, which the caller releases by disposing it.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public async ValueTask<Permit> AcquireAsync(TLane name, long cost, CancellationToken cancellation) =>
        await EnterAsync(name, cost, cancellation)
            ? new Permit(this, cost)
            : throw new OperationCanceledException(cancellation);

    /// <summary>Releases the capacity of finished work.</summary>
    public void Leave(long cost)
    {
        lock (_gate)
        {
            _admitted -= cost;
            Admit();
        }
    }

    private bool Fits(long cost) => _admitted == 0 || _admitted + cost <= capacity;

    private void Cancel(LinkedListNode<Waiter> listNode)
    {
        lock (_gate)
        {
            // A waiter that is in no list was admitted already, so the cancellation comes too late.
            if (listNode.List is { } waiters)
            {
                waiters.Remove(listNode);
                listNode.Value.SetResult(false);
                Admit();
            }
        }
    }

    private void Admit()
    {
        while (FindNext() is { Waiters.First.Value: var waiter } lane)
        {
            if (!Fits(waiter.Cost))
            {
                // Cheaper work must not overtake this waiter, or expensive work would starve.
                return;
            }

            lane.Waiters.RemoveFirst();
            _admitted += waiter.Cost;
            _virtualTime = lane.Start;
            lane.Start += waiter.Cost;
            waiter.SetResult(true);
        }

        // Nothing is waiting, so the lanes' past usage no longer matters.
        _lanes.Clear();
    }

    /// <summary>
    /// The waiting lane with the earliest virtual start time; null if none waits. A tie goes to the lane whose first
    /// waiter arrived last, so that a newcomer overtakes a backlog. It also removes idle lanes.
    /// </summary>
    private Lane? FindNext()
    {
        Lane? next = null;
        foreach (var (name, lane) in _lanes)
        {
            if (lane.Waiters.Count > 0)
            {
                next = next is null || lane.IsBefore(next) ? lane : next;
            }
            // An idle lane that is not ahead of the virtual time is the same as a new one.
            else if (lane.Start <= _virtualTime)
            {
                _lanes.Remove(name);
            }
        }

        return next;
    }

    /// <summary>Admitted work. Dispose it exactly once.</summary>
    public readonly struct Permit(FairQueue<TLane> queue, long cost) : IDisposable
    {
        public void Dispose() => queue.Leave(cost);
    }

    private sealed class Lane
    {
        public LinkedList<Waiter> Waiters { get; } = [];

        /// <summary>The virtual time at which its next waiter is due.</summary>
        public long Start { get; set; }

        public bool IsBefore(Lane other) =>
            Start == other.Start
                ? Waiters.First!.Value.Arrival > other.Waiters.First!.Value.Arrival
                : Start < other.Start;
    }

    private sealed class Waiter(long cost, long arrival)
        : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public long Cost => cost;

        public long Arrival => arrival;
    }
}
