using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Tracks the open lock requests (visits) on this node, by lock and owner (the visitor). When an owner's last request
/// ends without a response, as when its connection breaks, the owner counts as gone. It keeps its position in the queue
/// if it retries within a short grace period, but loses it as soon as it would get the lock, so that no one waits for
/// an absent owner.
/// </summary>
/// <remarks>
/// For example, A holds a lock, and B and C wait. B's connection breaks. If B retries within a second, it is still
/// ahead of C. If A releases the lock before B is back, B's lease is ended and C gets the lock.
/// </remarks>
public sealed class LockVisits(IProposer consensus, LockQueue queue, TimeProvider time)
{
    /// <summary>How long a position in the queue is kept for a retry.</summary>
    internal static readonly TimeSpan Grace = TimeSpan.FromSeconds(1);

    /// <summary>About what a waiter adds to its lock's row, beside its name and guards.</summary>
    private const int BytesOfWaiter = 60;

    private readonly AbandonedLeases _abandoned = new(consensus, time);
    private readonly Lock _gate = new();
    private readonly Dictionary<(string Lock, string Owner), Visitor> _visitors = [];
    private readonly Dictionary<string, long> _queueBytes = new(StringComparer.Ordinal);

    /// <summary>How many grace periods are running. While there is none, a release need not read the queue.</summary>
    private int _gracePeriods;

    /// <summary>Registers a request. Dispose the result when the request ends.</summary>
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
            return new Visit(this, visitor, admitted: visitor.Removal ?? Task.CompletedTask);
        }
    }

    /// <summary>
    /// The approximate length of a lock's row once all its open requests wait. It estimates the cost of a request,
    /// because every node rewrites the row for each waiter that comes or goes. The length of the stored row would be
    /// too low when many requests arrive together.
    /// </summary>
    public long BytesOfQueue(string name)
    {
        lock (_gate)
        {
            return Math.Min(_queueBytes.GetValueOrDefault(name), LockRow.MaximumLength);
        }
    }

    /// <summary>Whether an owner is gone, and still has its position in the queue.</summary>
    public bool IsGone(string name, string owner) => FindGone(name, owner) is not null;

    /// <summary>
    /// Removes the gone waiters at the head of the queue, so that a release does not grant them the lock.
    /// </summary>
    public Task SkipGoneAsync(string name)
    {
        if (Volatile.Read(ref _gracePeriods) == 0 || queue.Read(name).Row is not { } row)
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

    /// <summary>
    /// Ends one request. If it was the owner's last one and abandoned a lease, this starts the grace period.
    /// </summary>
    private void Leave(Visitor visitor, bool isResponded, long abandonedLease)
    {
        lock (_gate)
        {
            visitor.Requests--;
            visitor.IsResponded |= isResponded;
            visitor.AbandonedLease = abandonedLease == 0 ? visitor.AbandonedLease : abandonedLease;
            if (visitor.Requests > 0)
            {
                return;
            }

            // Nothing to clean up: the client has its response, or it left no lease behind.
            if (visitor.IsResponded || visitor.AbandonedLease == 0)
            {
                Forget(visitor);
                return;
            }

            Interlocked.Increment(ref _gracePeriods);
        }

        BackgroundTasks.StartJob(
            "abandoned lock request",
            () => RemoveAfterGraceAsync(visitor),
            failed: () => EndGraceWithoutRemoval(visitor)
        );
    }

    /// <summary>Removes a gone owner when its grace period ends, or earlier if it is granted the lock.</summary>
    private async Task RemoveAfterGraceAsync(Visitor visitor)
    {
        if (await WaitForGrantAsync(visitor) is LockWaitResult.NotLeader)
        {
            // The owner may already have retried at the next leader.
            EndGraceWithoutRemoval(visitor);
            return;
        }

        await RemoveAsync([visitor]);
        Interlocked.Decrement(ref _gracePeriods);
    }

    /// <summary>
    /// Ends the grace period without a removal. The position in the queue ends when its lease expires.
    /// </summary>
    private void EndGraceWithoutRemoval(Visitor visitor)
    {
        lock (_gate)
        {
            Forget(visitor);
        }

        Interlocked.Decrement(ref _gracePeriods);
    }

    /// <summary>Waits for the lock in the gone owner's place, which keeps its lease alive.</summary>
    /// <returns>Null when the grace period ends first.</returns>
    private async Task<LockWaitResult?> WaitForGrantAsync(Visitor visitor)
    {
        using var grace = new CancellationTokenSource(Grace, time);
        try
        {
            return await queue.WaitAsync(visitor.Lock, visitor.Owner, grace.Token);
        }
        catch (OperationCanceledException) when (grace.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>
    /// Ends the leases of the owners that are still gone, which removes them from the queue. A grant made meanwhile was
    /// never reported, so no client relies on it. A lease that can't be ended now expires later.
    /// </summary>
    private async Task RemoveAsync(List<Visitor> gone)
    {
        var removal = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        long[] leases;
        lock (_gate)
        {
            // Skip the owners that have retried, that are being removed already, or that were forgotten.
            gone.RemoveAll(visitor => visitor.Requests > 0 || visitor.Removal is not null || !IsTracked(visitor));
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
            await _abandoned.EndAsync(leases);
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

    private bool IsTracked(Visitor visitor) => _visitors.GetValueOrDefault((visitor.Lock, visitor.Owner)) == visitor;

    /// <summary>Stops tracking an owner, unless it has an open request or its removal is in flight.</summary>
    private void Forget(Visitor visitor)
    {
        if (visitor is { Requests: 0, Removal: null } && IsTracked(visitor))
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

    /// <summary>One open request.</summary>
    public sealed class Visit : IDisposable
    {
        private readonly LockVisits _visits;
        private readonly Visitor _visitor;
        private bool _isResponded;
        private long _abandonedLease;

        internal Visit(LockVisits visits, Visitor visitor, Task admitted)
        {
            _visits = visits;
            _visitor = visitor;
            Admitted = admitted;
        }

        /// <summary>
        /// Completes when the request may be proposed. It waits while the end of this owner's abandoned lease is in
        /// flight. Otherwise the request could be told that it holds the lock by a lease that is about to end.
        /// </summary>
        public Task Admitted { get; }

        /// <summary>Records that the owner has its response, so nothing is cleaned up for it.</summary>
        public void Responded() => _isResponded = true;

        /// <summary>Records that the client has left without being told that it holds the lock by this lease.</summary>
        public void Abandoned(long lease) => _abandonedLease = lease;

        public void Dispose() => _visits.Leave(_visitor, _isResponded, _abandonedLease);
    }

    /// <summary>The state of one owner at one lock.</summary>
    internal sealed class Visitor(string name, string owner, long bytes)
    {
        public string Lock => name;

        public string Owner => owner;

        /// <summary>About what it adds to the lock's row.</summary>
        public long Bytes => bytes;

        /// <summary>How many of its requests are open. With 0 the owner is gone.</summary>
        public int Requests { get; set; }

        /// <summary>Whether any of its requests got a response.</summary>
        public bool IsResponded { get; set; }

        /// <summary>The lease of a queue position or grant that its client has abandoned; 0 for none.</summary>
        public long AbandonedLease { get; set; }

        /// <summary>The proposal that ends that lease, while it is in flight.</summary>
        public Task? Removal { get; set; }
    }
}
