using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Leases;

/// <summary>
/// The requests for locks that are open on this node, by lock and owner. When the last of an owner ends without a
/// response, as it does when its connection breaks, the owner is gone. It finds its place if it asks again within a
/// moment, but loses it as soon as its turn comes: nobody waits for somebody who has gone.
/// </summary>
/// <param name="consensus">The port to agreement.</param>
/// <param name="queue">The queues.</param>
/// <param name="time">The clock.</param>
public sealed class LockVisits(IProposer consensus, LockQueue queue, TimeProvider time)
{
    /// <summary>How long a place is kept for a request that is sent again.</summary>
    internal static readonly TimeSpan Grace = TimeSpan.FromSeconds(1);

    /// <summary>About what a waiter adds to its lock's row, beside its name and guards.</summary>
    private const int BytesOfWaiter = 60;

    private readonly AbandonedLeases _abandoned = new(consensus, time);
    private readonly Lock _gate = new();
    private readonly Dictionary<(string Lock, string Owner), Visitor> _visitors = [];
    private readonly Dictionary<string, long> _queueBytes = new(StringComparer.Ordinal);
    private int _inGrace;

    /// <summary>A request has come. Dispose the result when it ends.</summary>
    /// <param name="name">The lock.</param>
    /// <param name="owner">Who asks.</param>
    /// <param name="guardBytes">The length of the guards that it asks for.</param>
    public Visit Enter(string name, string owner, long guardBytes = 0)
    {
        lock (_gate)
        {
            if (!_visitors.TryGetValue((name, owner), out var visitor))
            {
                visitor = new Visitor(name, owner, BytesOfWaiter + owner.Length + guardBytes);
                _visitors.Add((name, owner), visitor);
                CountBytes(name, visitor.Bytes);
            }

            visitor.Requests++;
            return new Visit(this, visitor, visitor.Removal ?? Task.CompletedTask);
        }
    }

    /// <summary>
    /// About how long a lock's row is once all its open requests wait. Every node rewrites that for each who comes or
    /// goes. The row itself would tell too little of requests that come together.
    /// </summary>
    public long BytesOfQueue(string name)
    {
        lock (_gate)
        {
            return Math.Min(_queueBytes.GetValueOrDefault(name), LockRow.MaximumLength);
        }
    }

    /// <summary>Whether an owner has gone, and still has its place.</summary>
    public bool IsGone(string name, string owner) => FindGone(name, owner) is not null;

    /// <summary>Removes the waiters who are next and have gone, so that a release grants them nothing.</summary>
    public Task SkipGoneAsync(string name)
    {
        if (Volatile.Read(ref _inGrace) == 0 || queue.Look(name).Row is not { } row)
        {
            return Task.CompletedTask;
        }

        var next = row.Waiters.Select(waiter => FindGone(name, waiter.Owner)).TakeWhile(gone => gone is not null);
        return RemoveAsync([.. next.OfType<Visitor>()]);
    }

    private Visitor? FindGone(string name, string owner)
    {
        lock (_gate)
        {
            return _visitors.GetValueOrDefault((name, owner)) is { Requests: 0 } gone ? gone : null;
        }
    }

    private void Leave(Visitor visitor, bool isAnswered, long abandonedLease)
    {
        lock (_gate)
        {
            visitor.Requests--;
            visitor.IsAnswered |= isAnswered;
            visitor.AbandonedLease = abandonedLease == 0 ? visitor.AbandonedLease : abandonedLease;
            if (visitor.Requests > 0)
            {
                return;
            }

            if (visitor.IsAnswered || visitor.AbandonedLease == 0)
            {
                Forget(visitor);
                return;
            }

            Interlocked.Increment(ref _inGrace);
        }

        BackgroundTasks.StartJob("abandoned lock request", () => GiveUpAsync(visitor), () => LeaveToLease(visitor));
    }

    private async Task GiveUpAsync(Visitor visitor)
    {
        if (await WaitForTurnAsync(visitor).ConfigureAwait(false) is LockTurn.NotLeader)
        {
            // The owner may have asked the next leader already.
            LeaveToLease(visitor);
            return;
        }

        await RemoveAsync([visitor]).ConfigureAwait(false);
        Interlocked.Decrement(ref _inGrace);
    }

    /// <summary>Ends the grace and removes nothing: the place ends with its lease.</summary>
    private void LeaveToLease(Visitor visitor)
    {
        lock (_gate)
        {
            Forget(visitor);
        }

        Interlocked.Decrement(ref _inGrace);
    }

    /// <returns>Null when the grace is over first.</returns>
    private async Task<LockTurn?> WaitForTurnAsync(Visitor visitor)
    {
        using var grace = new CancellationTokenSource(Grace, time);
        try
        {
            return await queue.WaitAsync(visitor.Lock, visitor.Owner, grace.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (grace.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>
    /// Ends the leases of those who are still gone, and so their places. Nobody was told of a holding that began
    /// meanwhile, so nobody relies on it. A lease that can't be ended here and now runs out.
    /// </summary>
    private async Task RemoveAsync(List<Visitor> gone)
    {
        var removal = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        long[] leases;
        lock (_gate)
        {
            gone.RemoveAll(visitor => visitor.Requests > 0 || visitor.Removal is not null || !IsKnown(visitor));
            leases = [.. gone.Select(visitor => visitor.AbandonedLease)];
            foreach (var visitor in gone)
            {
                visitor.Removal = removal.Task;
                visitor.AbandonedLease = 0;
            }
        }

        if (leases.Length == 0)
        {
            return;
        }

        try
        {
            await _abandoned.EndAsync(leases).ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                gone.ForEach(visitor => visitor.Removal = null);
                gone.ForEach(Forget);
            }

            removal.SetResult();
        }
    }

    private bool IsKnown(Visitor visitor) => _visitors.GetValueOrDefault((visitor.Lock, visitor.Owner)) == visitor;

    private void Forget(Visitor visitor)
    {
        if (visitor is { Requests: 0, Removal: null } && IsKnown(visitor))
        {
            _visitors.Remove((visitor.Lock, visitor.Owner));
            CountBytes(visitor.Lock, -visitor.Bytes);
        }
    }

    private void CountBytes(string name, long change)
    {
        var bytes = _queueBytes.GetValueOrDefault(name) + change;
        if (bytes == 0)
        {
            _queueBytes.Remove(name);
        }
        else
        {
            _queueBytes[name] = bytes;
        }
    }

    /// <summary>One request.</summary>
    public sealed class Visit : IDisposable
    {
        private readonly LockVisits _visits;
        private readonly Visitor _visitor;
        private bool _isAnswered;
        private long _abandonedLease;

        internal Visit(LockVisits visits, Visitor visitor, Task admitted)
        {
            _visits = visits;
            _visitor = visitor;
            Admitted = admitted;
        }

        /// <summary>
        /// Ends when the request may be proposed. Before that it could be told of a holding whose end is under way.
        /// </summary>
        public Task Admitted { get; }

        /// <summary>The owner knows what it has: nothing is given up for it.</summary>
        public void Answered() => _isAnswered = true;

        /// <summary>The client has left, and was never told that it holds the lock by this lease.</summary>
        public void Abandoned(long lease) => _abandonedLease = lease;

        /// <inheritdoc/>
        public void Dispose() => _visits.Leave(_visitor, _isAnswered, _abandonedLease);
    }

    /// <summary>An owner at a lock.</summary>
    internal sealed class Visitor(string name, string owner, long bytes)
    {
        public string Lock => name;

        public string Owner => owner;

        /// <summary>About what it adds to the lock's row.</summary>
        public long Bytes => bytes;

        public int Requests { get; set; }

        public bool IsAnswered { get; set; }

        /// <summary>The lease of a place or holding that its client has left; 0 for none.</summary>
        public long AbandonedLease { get; set; }

        /// <summary>The proposal that ends that lease, while it is under way.</summary>
        public Task? Removal { get; set; }
    }
}
