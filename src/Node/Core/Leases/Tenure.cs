using System.Threading.Channels;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// A tenure is the time for which this node is the leader in one Raft term. This class holds the lease state of that
/// time, and is discarded when it ends. Everything but the tasks is guarded by the lock of <see cref="LeaseService"/>.
/// </summary>
#pragma warning disable CA1001 // Its fields have neither timers nor handles, and late callers may still use them.
internal sealed class Tenure(long term)
#pragma warning restore CA1001
{
    private readonly CancellationTokenSource _ended = new();
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _renewing = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly SemaphoreSlim _due = new(initialCount: 0, maxCount: 1);

    // For each lease id, the callers that wait for its end.
    private readonly Dictionary<long, TaskCompletionSource> _watched = [];

    // The leases that have ended before Load, each by its id and the revision that created it. Null after Load.
    private HashSet<(long Id, long Created)>? _endedEarly = [];

    private TaskCompletionSource? _checkpoint;

    /// <summary>The term; an expiry that is decided in it has no effect in another.</summary>
    public long Term => term;

    public LeaseExpiries Expiries { get; } = new();

    /// <summary>The expired leases whose removal waits for disk space.</summary>
    public Channel<DueLease> Postponed { get; } = Channel.CreateUnbounded<DueLease>();

    /// <summary>
    /// Has an item when the deadlines of rows must be recomputed, because the cluster's time has moved forward.
    /// </summary>
    public Channel<bool> Recounts { get; } = Channel.CreateBounded<bool>(1);

    /// <summary>The revisions of the drops whose left-over leases have not been searched for yet.</summary>
    public Channel<long> Drops { get; } = Channel.CreateUnbounded<long>();

    /// <summary>How far the lease clock is ahead of the service's monotonic time.</summary>
    public TimeSpan ClockOffset { get; set; }

    /// <summary>How many jumps of the cluster's time the deadlines of rows have been checked against.</summary>
    public int ClockJumps { get; set; }

    /// <summary>When the last checkpoint was proposed; null before the first.</summary>
    public TimeSpan? CheckpointedAt { get; set; }

    /// <summary>Has an item when a checkpoint is needed.</summary>
    public Channel<bool> CheckpointRequests { get; } = Channel.CreateBounded<bool>(1);

    /// <summary>When the service's expiry timer is set to go off; null when it is not set.</summary>
    public TimeSpan? TimerDueAt { get; set; }

    /// <summary>Whether the loops that end expired leases have started.</summary>
    public bool IsExpiring { get; set; }

    /// <summary>Cancelled when the node no longer leads in this term.</summary>
    public CancellationToken Cancellation => _ended.Token;

    public bool HasEnded => _ended.IsCancellationRequested;

    /// <summary>Completes when all leases are loaded, or the tenure has ended.</summary>
    public Task Loaded => _loaded.Task;

    /// <summary>Completes when renewals can be served: with <see cref="Loaded"/>, or before it.</summary>
    public Task Renewing => _renewing.Task;

    /// <summary>The leases that were renewed before <see cref="Loaded"/>.</summary>
    public HashSet<long> RenewedEarly { get; } = [];

    public void StartRenewing() => _renewing.TrySetResult();

    /// <summary>Loads and renews one lease ahead of the others. The log may have a deadline for it.</summary>
    public void RenewEarly(long id, long created, TimeSpan ttl, TimeSpan now)
    {
        if (_endedEarly?.Contains((id, created)) == false)
        {
            Expiries.Add(id, created, ttl, now);
            Expiries.Inherit(id, created, deadline: null, grace: default, now);
            _ = Expiries.KeepAlive(id, now);
            RenewedEarly.Add(id);
        }
    }

    /// <summary>
    /// Loads the leases from a view of the rows. Leases granted since the tenure started are already known, and those
    /// that ended since then must not come back.
    /// </summary>
    public void Load(IEnumerable<(long Id, long Created, TimeSpan Ttl)> leases, TimeSpan now)
    {
        foreach (var (id, created, ttl) in leases)
        {
            if (!_endedEarly!.Contains((id, created)))
            {
                Expiries.Add(id, created, ttl, now);
            }
        }

        _endedEarly = null;
        _loaded.TrySetResult();
        StartRenewing();
    }

    /// <summary>Removes a lease that has ended, and wakes its watchers.</summary>
    public void Ended(long id, long created)
    {
        _endedEarly?.Add((id, created));
        if (Expiries.Remove(id, created) && _watched.Remove(id, out var watched))
        {
            watched.SetResult();
        }
    }

    /// <summary>Completes when a lease has ended, or the tenure has; at once when it is not there.</summary>
    public Task WhenEnded(long id)
    {
        // Only the existence of the lease matters here, so any time will do.
        if (_ended.IsCancellationRequested || Expiries.Find(id, now: default) is null)
        {
            return Task.CompletedTask;
        }

        if (!_watched.TryGetValue(id, out var watched))
        {
            _watched[id] = watched = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        return watched.Task;
    }

    /// <summary>
    /// Called when the timer goes off, because some lease may be due. Wakes <see cref="WaitForDueAsync"/>.
    /// </summary>
    public void SignalDue()
    {
        TimerDueAt = null;
        if (_due.CurrentCount == 0)
        {
            _due.Release();
        }
    }

    /// <summary>Waits until some lease may be due.</summary>
    /// <exception cref="OperationCanceledException">The tenure has ended.</exception>
    public Task WaitForDueAsync() => _due.WaitAsync(Cancellation);

    /// <summary>Requests a checkpoint. Completes when the next one has an outcome, or the tenure has ended.</summary>
    public Task RequestCheckpoint()
    {
        _checkpoint ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _ = CheckpointRequests.Writer.TryWrite(true);
        return _checkpoint.Task;
    }

    public void SignalCheckpoint()
    {
        _checkpoint?.SetResult();
        _checkpoint = null;
    }

    /// <summary>Ends the tenure, and wakes all waiters so that they check again.</summary>
    public void End()
    {
        // Cancel asynchronously, because the continuations must not run under the service's lock.
        _ = _ended.CancelAsync();
        _loaded.TrySetResult();
        StartRenewing();
        SignalCheckpoint();
        foreach (var watched in _watched.Values)
        {
            watched.SetResult();
        }

        _watched.Clear();
    }
}
