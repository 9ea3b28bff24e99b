namespace RaftCluster.Client;

/// <summary>A lock that is held until this is disposed of, or lost.</summary>
public class LockHandle : IAsyncDisposable
{
    private readonly LockClient _locks;
    private readonly LeaseRenewer _renewer;

    /// <summary>Creates an instance for mocking. A test double must override the members that the test calls.</summary>
    protected LockHandle()
    {
        _locks = null!;
        _renewer = null!;
        Owner = null!;
    }

    internal LockHandle(
        LockClient locks,
        Fence fence,
        string owner,
        TimeSpan timeToLive,
        LockAcquisition.Granted granted
    )
    {
        _locks = locks;
        Fence = fence;
        Owner = owner;
        Lease = granted.Lease;

        // The lease started no earlier than CountedFrom, so counting its time to live from there is safe.
        _renewer = new LeaseRenewer(locks.Leases, granted.Lease, timeToLive, granted.CountedFrom, granted.Session);
    }

    /// <summary>The lock's name.</summary>
    public virtual string Name => Fence.Lock;

    /// <summary>
    /// The fence to pass in <see cref="WriteOptions.Fences"/> with every write that only the holder may make.
    /// </summary>
    public virtual Fence Fence { get; }

    /// <summary>The owner name under which the lock is held.</summary>
    public virtual string Owner { get; }

    /// <summary>The lock's lease. Rows attached to it are deleted when the lock is released or lost.</summary>
    public virtual long Lease { get; }

    /// <summary>
    /// Cancelled when the lock was lost or may have been: a full time to live has passed since the last successful
    /// renewal was sent, or its user has signed out. Stop all work under the lock then. Exclusive writes also need the
    /// <see cref="Fence"/>, because a process can be paused between checking this token and writing. Releasing does not
    /// cancel it.
    /// </summary>
    public virtual CancellationToken Lost => _renewer.Lost;

    /// <summary>How long the lock lasts without another renewal; zero once it is lost or released.</summary>
    public virtual TimeSpan TimeLeft => _renewer.TimeLeft;

    /// <summary>Releases the lock, which passes to the next waiter.</summary>
    /// <param name="cancellation">Cancels the call. The lock then ends when its time to live expires.</param>
    /// <returns>Whether it was held until now; false when it had been lost, or released before.</returns>
    /// <exception cref="RaftClusterException">
    /// <c>unauthenticated</c>: its user has signed out. The lock then ends when its time to live expires.
    /// </exception>
    public virtual async Task<bool> ReleaseAsync(CancellationToken cancellation = default) =>
        // Only the call that stops the renewals sends the release. Its timeout (Patience) is short if the lock is
        // already presumed lost. The grant's session keeps it from releasing another lock after a restore.
        _renewer.Stop()
        && await _locks.ReleaseAsync(
            Name,
            new LockRelease { Fence = Fence.Number, Patience = LeaseClient.ReleaseOptions(Lost).Patience },
            _renewer.Session,
            cancellation
        );

    /// <summary>
    /// Releases the lock, as <see cref="ReleaseAsync"/> does. If the cluster is unreachable, the lock ends when its
    /// time to live expires.
    /// </summary>
    public virtual async ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        try
        {
            _ = await ReleaseAsync();
        }
        catch (Exception failed) when (failed is RaftClusterException or ObjectDisposedException)
        {
            // The lock will expire on its own.
        }
    }
}
