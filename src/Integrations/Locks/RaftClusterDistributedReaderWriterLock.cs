using RaftCluster.Client;

namespace Medallion.Threading.RaftCluster;

/// <summary>
/// A distributed lock for many readers or one writer. Requests are served in order of arrival, so readers can't starve
/// a writer.
/// </summary>
public sealed class RaftClusterDistributedReaderWriterLock : IDistributedReaderWriterLock
{
    private readonly Acquisition _read;
    private readonly Acquisition _write;

    /// <summary>Creates the object without contacting the cluster.</summary>
    /// <param name="name">The name, which may be any string.</param>
    /// <param name="client">The client for the cluster.</param>
    /// <param name="options">The lock options; null for the defaults.</param>
    public RaftClusterDistributedReaderWriterLock(
        string name,
        RaftClusterClient client,
        RaftClusterLockOptions? options = null
    )
    {
        // Each request queues a ticket with its role, and holds the lock once the roles of the tickets ahead admit it:
        // a reader when no writer is ahead, and a writer when nothing is.
        var queue = new TicketQueue(new NamedLock(name, client, options), kind: "rw");
        Name = name;
        _read = new Acquisition(name, queue.Of("read", ahead => !ahead.Contains("write")));
        _write = new Acquisition(name, queue.Of("write", ahead => !ahead.Any()));
    }

    /// <inheritdoc/>
    public string Name { get; }

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle AcquireReadLock(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _read.Acquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle> AcquireReadLockAsync(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _read.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle? TryAcquireReadLock(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _read.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireReadLockAsync(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _read.TryAcquireAsync(timeout, cancellationToken);

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle AcquireWriteLock(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _write.Acquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle> AcquireWriteLockAsync(
        TimeSpan? timeout = null,
        CancellationToken cancellationToken = default
    ) => _write.AcquireAsync(timeout, cancellationToken);

    /// <inheritdoc/>
    public IDistributedSynchronizationHandle? TryAcquireWriteLock(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _write.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc/>
    public ValueTask<IDistributedSynchronizationHandle?> TryAcquireWriteLockAsync(
        TimeSpan timeout = default,
        CancellationToken cancellationToken = default
    ) => _write.TryAcquireAsync(timeout, cancellationToken);
}
